"""Gives each sender and client a new server, and prints how many of its calls failed."""

import sys
import tempfile

import chats
import clients
import dovecot
import gateways
import identity
import monitors
import ntfy
import openapi
import senders
import slack_incident
import smtp_sink
import twilio_sdk
from rig import Rig

RUNS = {
    "postfix": senders.postfix,
    "dovecot": dovecot.run,
    "alertmanager": senders.alertmanager,
    "zabbix": senders.zabbix,
    "monit": monitors.monit,
    "nagios": monitors.nagios,
    "apprise": monitors.apprise,
    "elastalert": monitors.elastalert,
    "slack-sdk": chats.slack,
    "slack-incident": slack_incident.one_server,
    "slack-failover-channel": slack_incident.killed_after_channel,
    "slack-failover-summary": slack_incident.killed_after_summary,
    "slack-failover-post": slack_incident.killed_after_post,
    "ntfy": ntfy.run,
    "oidc-provider": identity.oidc_provider,
    "keycloak": identity.keycloak,
    "synapse": gateways.synapse,
    "vonage": gateways.vonage,
    "pagerduty": clients.python_pagerduty,
    "go-pagerduty": lambda rig: rig.program(f"{clients.GO} pagerduty"),
    "twilio": twilio_sdk.judge,
    "pdjs": lambda rig: rig.program(f"node {clients.PDJS}"),
    "pagerduty-cli": clients.pagerduty_cli,
    "pagerduty-mcp": clients.mcp,
    "backstage": clients.backstage,
    "generated-client": openapi.generated_client,
    "schemathesis": openapi.schemathesis,
    "opsgenie-sdk": clients.python_opsgenie,
    "opsgenie-go-sdk-v2": lambda rig: rig.program(f"{clients.GO} opsgenie", GENIE_KEY=rig.integration("opsgenie")),
}

# Before the name of a call for something that `pd` does not have, as its documentation says.
ABSENT = "absent: "

surprises = 0
for name in sys.argv[1:] or RUNS:
    with tempfile.TemporaryDirectory(prefix="pd-real-") as home, Rig(home) as rig:
        # Postfix is the relay in its own run.
        if name != "postfix":
            smtp_sink.start_relay(rig)
        rig.serve()
        try:
            RUNS[name](rig)
        except Exception as error:
            rig.results.append(("the run itself", repr(error)))
    print(f"{name}: {len(rig.results)} tried, {sum(error is not None for _, error in rig.results)} failed", flush=True)
    for call, error in rig.results:
        if bool(error) != call.startswith(ABSENT):
            surprises += 1
            print(f"    UNEXPECTED {call}: {error or 'it works'}")
        elif error:
            print(f"    {call}")
sys.exit(f"{surprises} unexpected results" if surprises else 0)
