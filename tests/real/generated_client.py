"""Creates a service, triggers an incident and acknowledges it, with a client generated from the OpenAPI document."""

import os
import time

from pd_client import AuthenticatedClient, models
from pd_client.api.enqueue import send_event
from pd_client.api.incidents import list_incidents, update_incident
from pd_client.api.services import create_integration, create_service

client = AuthenticatedClient(base_url=os.environ["URL"], token=os.environ["TOKEN"])


def report(name, holds, result):
    print(name, "" if holds else result, sep="\t")


new_service = models.ServiceUpdate(name="blog", escalation_policy=models.ReferenceById(id=os.environ["POLICY"]))
service = create_service.sync(client=client, body=models.ServiceUpdateEnvelope(service=new_service)).service
report("create_service", service.name == "blog", service)

new_integration = models.IntegrationUpdate(type_="events_api_v2_inbound_integration", name="events")
body = models.IntegrationUpdateEnvelope(integration=new_integration)
key = create_integration.sync(service.id, client=client, body=body).integration.integration_key

payload = models.Payload(summary="blog is down", source="web-1", severity="critical")
accepted = send_event.sync(client=client, body=models.Enqueue(routing_key=key, event_action="trigger", payload=payload))
report("send_event", accepted.status == "success", accepted)

for _ in range(100):
    if incidents := list_incidents.sync(client=client, service_ids=[service.id]).incidents:
        break
    time.sleep(0.2)
report("list_incidents", [incident.title for incident in incidents] == ["blog is down"], incidents)

acknowledge = models.IncidentUpdateEnvelope(incident=models.IncidentUpdate(status=models.IncidentStatus.ACKNOWLEDGED))
incident = update_incident.sync(incidents[0].id, client=client, body=acknowledge).incident
report("update_incident", incident.status == "acknowledged", incident)
