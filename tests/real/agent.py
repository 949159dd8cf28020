"""Calls the tools of PagerDuty's MCP server as an agent would: with an agent's token, and then with a person's."""

import asyncio
import json
import os
import sys
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta

from mcp import ClientSession, StdioServerParameters
from mcp.client.stdio import stdio_client

env = os.environ
incident = {"incident_id": env["INCIDENT"]}
acknowledge = {"manage_request": {"incident_ids": [env["INCIDENT"]], "status": "acknowledged"}}
yesterday, start, end = ((datetime.now(UTC) + timedelta(days=days)).isoformat() for days in (-1, 1, 2))
MARKED = "<foreign-text>disk full</foreign-text>"


@asynccontextmanager
async def tools(token):
    settings = env | {"PAGERDUTY_API_HOST": env["URL"], "PAGERDUTY_USER_API_KEY": token}
    server = StdioServerParameters(command=sys.executable, args=["-m", "pagerduty_mcp", "--enable-write-tools"], env=settings)
    async with stdio_client(server) as streams, ClientSession(*streams) as session:
        await session.initialize()

        async def call(name, expected="", refused=False, **arguments):
            result = await session.call_tool(name.removeprefix("absent: "), arguments)
            text = " ".join(" ".join(it.text for it in result.content).split())
            print(name, "" if result.isError == refused and expected in text else text, sep="\t")
            return json.loads(text) if text.startswith("{") else {}

        yield call


async def main():
    async with tools(env["AGENT_TOKEN"]) as call:
        await call("list_incidents", MARKED)
        await call("list_incidents", MARKED, request_scope="assigned", statuses=["triggered"])
        await call("get_incident", MARKED, **incident)
        alerts = await call("list_alerts_from_incident", MARKED, **incident)
        await call("get_alert_from_incident", MARKED, alert_id=alerts["response"][0]["id"], **incident)
        entries = await call("list_log_entries", "trigger_log_entry")
        await call("get_log_entry", log_entry_id=entries["response"][0]["id"])
        changes = await call("list_change_events", "<foreign-text>deployed")
        await call("get_change_event", "<foreign-text>deployed", change_event_id=changes["response"][0]["id"])
        await call("list_service_change_events", "deployed", service_id=env["SERVICE"])
        await call("list_incident_change_events", "deployed", **incident)
        await call("list_incident_notes", **incident)
        await call("get_past_incidents", query_model={}, **incident)
        await call("get_related_incidents", query_model={}, **incident)
        await call("list_services", "shop")
        await call("get_service", "shop", service_id=env["SERVICE"])
        await call("get_technical_service_dependencies", env["STORE"], service_id=env["SERVICE"])
        await call("get_business_service_dependencies", env["SERVICE"], business_service_id=env["STORE"])
        await call("get_event_orchestration_service", "start", service_id=env["SERVICE"])
        await call("list_teams", "ops")
        await call("get_team", "ops", team_id=env["TEAM"])
        await call("list_team_members", team_id=env["TEAM"])
        await call("get_user_data", "Ann")
        await call("list_users", "Bob")
        await call("list_schedules", "primary", query_model={})
        await call("get_schedule", "primary", schedule_id=env["SCHEDULE"])
        await call("list_schedule_users", schedule_id=env["SCHEDULE"])
        await call("list_oncalls", "Ann")
        await call("list_escalation_policies", "ops")
        await call("get_escalation_policy", "ops", policy_id=env["POLICY"])
        await call("list_priorities", "P1")
        for name in ["business_services", "extension_schemas"]:
            await call(f"list_{name}")
        for name in ["alert_grouping_settings", "incident_workflows", "event_orchestrations", "status_pages"]:
            await call(f"list_{name}", query_model={})
        await call("manage_incidents", "can only read", refused=True, **acknowledge)
        await call("absent: get_outlier_incident", query_model={}, **incident)
        created = {"created_at_start": yesterday, "created_at_end": end, "service_ids": [env["SERVICE"]]}
        await call("get_incident_metrics_all", '"total_incident_count":1', **created)
        await call("get_incident_metrics_by_service", "shop", **created)
        await call("get_incident_metrics_by_team", '"total_incident_count":1', **created)
        dates = {"date_range_start": yesterday, "date_range_end": end}
        await call("get_responder_metrics", "Ann", **dates)
        await call("get_responder_load_metrics", "total_seconds_on_call", **dates)

    async with tools(env["TOKEN"]) as call:
        bob = {"id": env["BOB"], "type": "user_reference"}
        await call("manage_incidents", "acknowledged", **acknowledge)
        await call("add_note_to_incident", "looking", note="looking", **incident)
        targets = [{"responder_request_target": bob}]
        await call("add_responders", "help", request={"message": "help", "responder_request_targets": targets}, **incident)
        await call("create_incident", "by hand", incident={"title": "by hand", "service": {"id": env["SERVICE"]}})
        service = {"name": "blog", "escalation_policy": {"id": env["POLICY"]}}
        created = await call("create_service", "blog", service_data={"service": service})
        await call("update_service", "news", service_id=created["id"], service_data={"service": service | {"name": "news"}})
        team = {"team_id": (await call("create_team", "db", create_model={"team": {"name": "db"}}))["id"]}
        await call("update_team", "data", update_model={"team": {"name": "data"}}, **team)
        await call("add_team_member", "Success", member_data={"user_id": env["BOB"]}, **team)
        await call("remove_team_member", user_id=env["BOB"], **team)
        await call("delete_team", **team)
        overrides = {"overrides": [{"start": start, "end": end, "user_id": env["BOB"]}]}
        await call("create_schedule_override", "201", schedule_id=env["SCHEDULE"], override_request=overrides)
        await call("create_user", "Cy", request={"name": "Cy", "email": "cy@example.org"})
        await call("list_webhook_subscriptions")
        await call("absent: create_schedule", schedule_data={"name": "shifts", "time_zone": "UTC"})


asyncio.run(main())
