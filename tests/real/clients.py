"""The calls of the clients that are written in Python, and of PagerDuty's community command line."""

import json
import os
import re
from datetime import UTC, datetime, timedelta

import opsgenie_sdk as genie
import pagerduty

from rig import CLIENTS, HERE, URL

GO = CLIENTS / "go-clients"
PDJS = HERE / "pdjs.cjs"


def later(**length):
    return datetime.now(UTC).replace(microsecond=0) + timedelta(**length)


def reference(kind, id):
    return {"id": id, "type": f"{kind}_reference"}


def python_pagerduty(rig):
    os.environ["SSL_CERT_FILE"] = rig.env["SSL_CERT_FILE"]
    api, call, ids = pagerduty.RestApiV2Client(rig.token, base_url=URL), rig.call, rig.ids
    events = pagerduty.EventsApiV2Client(rig.key, base_url=URL)
    service, bob = reference("service", ids["SERVICE"]), reference("user", ids["BOB"])
    period = {"since": later(days=-1).isoformat(), "until": later(days=14).isoformat()}

    call("trigger", lambda: (events.trigger("disk full", "db-1", "disk"), rig.expect("disk full", "triggered")))
    call("acknowledge", lambda: (events.acknowledge("disk"), rig.expect("disk full", "acknowledged")))
    call("resolve", lambda: (events.resolve("disk"), rig.expect("disk full", "resolved")))
    # `submit` fails in the library itself unless it is given a time.
    call("submit", lambda: events.submit("deployed 2.4.1", "ci", timestamp=later().isoformat()))
    call("api_key_access", lambda: api.api_key_access, lambda it: it == "user")
    call("subdomain", lambda: api.subdomain, lambda it: it == "example")
    call("account_has_ability", lambda: api.account_has_ability("teams"), bool)
    call("find", lambda: api.find("users", "bob@example.org", "email"), lambda it: it["id"] == ids["BOB"])
    call("get_total", lambda: api.get_total("/users"), lambda it: it == 3)
    call("iter_all in pages", lambda: list(api.iter_all("users", page_size=1)), lambda it: len(it) == 3)
    call("dict_all", lambda: api.dict_all("services", by="name"), lambda it: "shop" in it)
    call("iter_cursor", lambda: list(api.iter_cursor("/audit/records", page_size=2)), lambda it: len(it) > 2)
    call("iter_history", lambda: list(api.iter_history("/log_entries", later(days=-1), later(days=1))), bool)
    user = call("persist", lambda: api.persist("users", "email", {"email": "cy@example.org", "name": "Cy"}))
    call("persist again", lambda: api.persist("users", "email", {"email": "cy@example.org", "name": "Cyd"}, update=True))
    call("rdelete", lambda: api.rdelete(user))
    for path in "users teams schedules escalation_policies services".split():
        last = call(f"list {path}", lambda: api.list_all(path)[-1])
        whole = call(f"get one of {path}", lambda: api.rget(last))
        changed = {"description": "changed"}
        call(f"put it back to {path}", lambda: api.rput(whole, json=whole | changed), lambda it: it["description"] == "changed")
    first, second = (
        call("create an incident", lambda: api.rpost("incidents", json={"title": title, "service": service})) for title in "ab"
    )
    at = f"/incidents/{first['id']}"
    call("add a note", lambda: api.rpost(f"{at}/notes", json={"content": "looking"}))
    call("change a title", lambda: api.rput(at, json={"title": "c"}))
    call("iter_incident_notes", lambda: [it["note"] for it in api.iter_incident_notes(first["id"])], lambda it: it == ["looking"])
    call("acknowledge several", lambda: api.rput("incidents", json=[first | {"status": "acknowledged"}]))
    call("snooze", lambda: api.rpost(f"{at}/snooze", json={"duration": 600}))
    call("merge", lambda: api.rput(f"{at}/merge", json=[reference("incident", second["id"])]))
    override = {"start": later(days=1).isoformat(), "end": later(days=2).isoformat(), "user": bob}
    call("override", lambda: api.jpost(f"/schedules/{ids['SCHEDULE']}/overrides", json={"overrides": [override]}))
    window = {"start_time": override["start"], "end_time": override["end"], "services": [service]}
    call("maintenance", lambda: api.rpost("maintenance_windows", json=window))
    for path in "incidents oncalls log_entries priorities vendors change_events notifications".split():
        call(f"list {path}", lambda: api.list_all(path, params=period), bool)
    for path in "tags business_services extensions addons webhook_subscriptions".split():
        call(f"list {path}", lambda: api.list_all(path), lambda it: it == [])
    call("iter_alert_grouping_settings", lambda: list(api.iter_alert_grouping_settings()))
    call("absent: analytics", lambda: list(api.iter_analytics_raw_incidents({})))


def python_opsgenie(rig):
    settings = genie.Configuration()
    settings.host, settings.ssl_ca_cert = URL, rig.env["SSL_CERT_FILE"]
    settings.api_key["Authorization"] = rig.integration("opsgenie")
    client = genie.ApiClient(settings)
    alerts, heartbeats, call = genie.AlertApi(client), genie.HeartbeatApi(client), rig.call
    alias = "disk / db-1 ü"

    def read(method, *given, **options):
        return getattr(alerts, method)(alias, *given, identifier_type="alias", **options)

    def act(method, *given, holds=lambda _: True, **options):
        def work():
            outcome = alerts.get_request_status(read(method, *given, **options).request_id).data
            assert outcome.is_success, outcome.status
            return read("get_alert").data

        call(method, work, holds)

    new = genie.CreateAlertPayload(message="disk full", alias=alias, priority="P2", responders=[{"name": "ops", "type": "team"}])
    call("create_alert", lambda: alerts.create_alert(new).retrieve_result().data.is_success, bool)
    act("acknowledge_alert", holds=lambda it: it.acknowledged)
    act("un_acknowledge_alert", holds=lambda it: not it.acknowledged)
    act("add_note", genie.AddNoteToAlertPayload(note="looking"))
    act("add_tags", genie.AddTagsToAlertPayload(tags=["a", "b"]), holds=lambda it: it.tags == ["a", "b"])
    act("remove_tags", ["a"], holds=lambda it: it.tags == ["b"])
    act("add_details", genie.AddDetailsToAlertPayload(details={"free": "0"}), holds=lambda it: it.details == {"free": "0"})
    act("remove_details", ["free"], holds=lambda it: not it.details)
    act("update_alert_priority", genie.UpdateAlertPriorityPayload(priority="P1"), holds=lambda it: it.priority == "P1")
    act("update_alert_message", genie.UpdateAlertMessagePayload(message="full"), holds=lambda it: it.message == "full")
    act("update_alert_description", genie.UpdateAlertDescriptionPayload(description="d"), holds=lambda it: it.description == "d")
    bob = {"type": "user", "username": "bob@example.org"}
    act("add_responder", genie.AddResponderToAlertPayload(responder=bob))
    act("assign_alert", genie.AssignAlertPayload(owner=bob), holds=lambda it: it.owner == "Bob")
    act("add_team", genie.AddTeamToAlertPayload(team={"name": "ops"}))
    act("escalate_alert", genie.EscalateAlertToNextPayload(escalation={"name": "ops"}))
    act("execute_custom_alert_action", "restart")
    act("snooze_alert", genie.SnoozeAlertPayload(end_time=later(hours=1)), holds=lambda it: it.snoozed)
    for method in ["list_notes", "list_logs", "list_recipients"]:
        call(method, lambda: read(method).data, bool)
    call("list_alerts", lambda: alerts.list_alerts(query="status: open AND tag: b").data, lambda it: len(it) == 1)
    call("count_alerts", lambda: alerts.count_alerts().data.count, lambda it: it == 1)
    call("close_alert", lambda: (read("close_alert"), rig.expect("full", "resolved")))
    call("ping", lambda: heartbeats.ping("backup"))
    call("get_heartbeat", lambda: heartbeats.get_heartbeat("backup").data.name, lambda it: it == "backup")
    call("list_heart_beats", lambda: heartbeats.list_heart_beats().data.heartbeats, lambda it: len(it) == 1)
    call("absent: disable_heartbeat", lambda: heartbeats.disable_heartbeat("backup"))
    call("absent: list_saved_searches", alerts.list_saved_searches)


# Each command, and what it must print.
COMMANDS = """
auth add --token $TOKEN => example
auth list => example
user list => bob@example.org
user create -e cy@example.org -n Cy
user set -e cy@example.org -k job_title -v cook
user contact add -e cy@example.org -l home -T email -a cy@example.com
user contact list -e cy@example.org => cy@example.com
user oncall -e ann@example.org -a => ops
user session list -e ann@example.org
team list => ops
team create -n db
team user add -n db -U cy@example.org
team user list -n db => Cy
team ep add -n db -e $POLICY
team ep list -n db => ops
team ep remove -n db -e $POLICY
team user remove -n db -U cy@example.org
schedule list => primary
schedule show -n primary => Ann
schedule render -n primary --since now --until 'in 3 weeks' => Bob
schedule oncall -n primary --since now --until 'in 3 weeks' => Bob
schedule create -n second -u ann@example.org -u bob@example.org
schedule copy -n primary -d third
schedule override add -n primary -U cy@example.org --start 'in 1 day' --end 'in 2 days'
schedule override list -n primary => Cy
schedule listdeletedusers
ep list => ops
ep oncall -n ops => Ann
ep create -n second -u $BOB
ep level add -n second -l 2 -U ann@example.org
ep target add -n second -l 1 -s $SCHEDULE
ep target remove -n second -l 1 -s $SCHEDULE
ep level remove -n second -l 2
ep copy -n ops -d third
ep listdeletedusers
service list => shop
service create -n blog -E ops
service set -n blog -k description -v words
service disable -n blog
service enable -n blog
event alert -r $KEY --summary 'load high' --source db-1
event change -r $KEY --summary deployed
incident create --service shop -t 'made by hand' -P P1
incident list --json => made by hand
incident list --me --notes => Ann
incident alerts -i $FIRST => disk full
incident ack -i $FIRST
incident notes -i $FIRST -n looking
incident notes -i $FIRST => looking
incident priority -i $FIRST --priority P2
incident rename -i $FIRST -t 'disk is full'
incident set -i $FIRST -k urgency -v low
incident responder add -i $FIRST -U cy@example.org --message help
incident responder list -i $FIRST => Cy
incident subscriber add -i $FIRST -U bob@example.org
incident subscriber list -i $FIRST => Bob
incident subscriber update -i $FIRST --message 'nearly done'
incident subscriber remove -i $FIRST -U bob@example.org
incident assign -i $FIRST -U bob@example.org
incident merge -i $FIRST -i $SECOND -I $FIRST
incident log -i $FIRST => looking
incident resolve -i $FIRST
log --since yesterday => looking
user log -e ann@example.org --since yesterday => Ann
user replace -i $BOB -U cy@example.org --force
user delete -e bob@example.org --force
rest get -e /abilities => teams
rest fetch -e users => Ann
tag list || true => No tags found
bs list || true => No business services found
orchestration list
absent: incident analytics -i $FIRST
"""


def pagerduty_cli(rig):
    rig.sh("pd trigger 'disk full' --service shop; pd trigger 'fan broken' --service shop")
    first, second = (rig.expect(title, "triggered")["id"] for title in ["disk full", "fan broken"])
    env = {"TOKEN": rig.token, "KEY": rig.key, "FIRST": first, "SECOND": second, "COLUMNS": "200", **rig.ids}
    for line in COMMANDS.strip().splitlines():
        name, _, expected = line.partition(" => ")
        command = f"exec 2>&1; {CLIENTS}/node_modules/pagerduty-cli/bin/run {name.removeprefix('absent: ')}"
        # Its exit code does not always say that a request has failed, but its count of them does.
        rig.call(name, lambda: rig.sh(command, **env), lambda said: expected in said and not re.search(r" [1-9]\d*/\d+ 👎|failed!", said))


def mcp(rig):
    rig.sh("pd change add deployed --service shop; pd trigger 'disk full' --service shop")
    agent, incident = rig.sh("pd key create assistant --user ann --agent -q"), rig.expect("disk full", "triggered")
    store = rig.json("pd api POST /business_services -f 'business_service[name]=store'")["business_service"]["id"]
    ends = {"dependent_service": {"id": store, "type": "business_service"}, "supporting_service": {"id": rig.ids["SERVICE"], "type": "service"}}
    (rig.home / "dependency.json").write_text(json.dumps({"relationships": [ends]}))
    rig.sh("pd api POST /service_dependencies/associate --input dependency.json")
    rig.program(f"{CLIENTS}/mcp/bin/python {HERE}/agent.py", AGENT_TOKEN=agent, INCIDENT=incident["id"], STORE=store)


def backstage(rig):
    rig.sh("pd service create database --policy ops; pd trigger 'disk full' --service shop --severity critical")
    rig.expect("disk full", "triggered")
    database = rig.json("pd service show database")["id"]
    rig.program(f"node {HERE}/backstage.cjs", DATABASE=database, PLUGIN=f"{CLIENTS}/backstage/package")
