"""Tests the server against its own OpenAPI document, with Schemathesis and with a generated client."""

import os

from rig import CLIENTS, HERE, URL

TOOLS = CLIENTS / "openapi/bin"
CHECKS = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"
# Deletions come last, so that the other operations find their objects.
SELECTIONS = {"reads and writes": "--exclude-method DELETE --exclude-path /stream", "deletions": "--include-method DELETE"}

# One object of each kind that the rig does not already have. Nothing listens on the receivers' port.
OBJECTS = """
pd change add deployed --service shop
pd trigger 'disk full' --service shop
pd trigger 'disk slow' --service shop
sleep 1
pd note 1 looking
pd link 1 https://example.org/runbook
pd responder add 1 --user ann
pd override create primary --user bob --for 2h
pd maintenance create upgrade --service shop --start 'tomorrow 22:00' --for 1h
pd webhook create https://127.0.0.1:9/hook
pd channel create room email room@example.org
pd feed create --schedule primary
pd key create spare
pd api POST /tags -f 'tag[label]=db'
pd api POST /business_services -f 'business_service[name]=store'
"""


def path_parameters(rig):
    """The IDs of real objects, by the beginning of the paths that take them. Random IDs would only ever get a 404."""

    def first(path):
        (objects,) = [value for value in rig.json(f"pd api GET '{path}'").values() if isinstance(value, list)]
        return objects[0]["id"]

    bob, service, schedule = (rig.ids[name] for name in ["BOB", "SERVICE", "SCHEDULE"])
    collections = "business_services change_events feeds heartbeats log_entries maintenance_windows priorities tags team_channels"
    return {f"/{name}/": {"id": first(f"/{name}")} for name in f"{collections} vendors webhook_subscriptions".split()} | {
        "/escalation_policies/": {"id": rig.ids["POLICY"]},
        "/event_orchestrations/": {"id": service},
        "/handoffs/": {"schedule_id": schedule},
        "/incidents/": {"id": "1"} | {f"{part}_id": first(f"/incidents/1/{part}s") for part in ["alert", "note", "link"]},
        "/schedules/": {"id": schedule},
        "/service_dependencies/technical": {"id": service},
        "/services/": {"id": service, "integration_id": first(f"/services/{service}/integrations")},
        "/teams/": {"id": rig.ids["TEAM"], "user_id": bob, "policy_id": rig.ids["POLICY"], "schedule_id": schedule},
        "/tokens/": {"id": first("/tokens?query=spare")},
        "/users/": {
            "id": bob,
            "method_id": first(f"/users/{bob}/contact_methods"),
            "rule_id": first(f"/users/{bob}/notification_rules"),
        },
    }


def schemathesis(rig):
    rig.sh(OBJECTS)
    with open(rig.home / "schemathesis.toml", "w") as config:
        for prefix, values in path_parameters(rig).items():
            parameters = ", ".join(f'"path.{name}" = "{value}"' for name, value in values.items())
            print(f'[[operations]]\ninclude-path-regex = "^{prefix}"\nparameters = {{ {parameters} }}', file=config)
    examples = os.environ.get("EXAMPLES", "20")
    for name, selection in SELECTIONS.items():
        log = CLIENTS / f"schemathesis {name}.log"
        command = (
            f"{TOOLS}/schemathesis run {URL}/openapi.json --url {URL} --tls-verify ca.pem"
            f" --header 'Authorization: Bearer {rig.token}' --checks {CHECKS} --phases fuzzing --max-examples {examples}"
            f" --seed 1 --no-shrink --continue-on-failure --suppress-health-check all {selection}"
            f" >'{log}' || {{ echo 'see {log}'; false; }}"
        )
        rig.call(name, lambda command=command: rig.sh(command, seconds=3600))
        # Otherwise the run may have seen nothing but 401s.
        rig.call(f"the token still works after {name}", lambda: rig.sh("pd api GET /users/me", PD_TOKEN=rig.token))


def generated_client(rig):
    rig.sh(
        f"curl -fsS --cacert ca.pem {URL}/openapi.json >openapi.json;"
        f"{TOOLS}/openapi-spec-validator openapi.json;"
        f"PATH={TOOLS}:$PATH openapi-python-client generate --path openapi.json --meta none --output-path pd_client --fail-on-warning"
    )
    rig.program(f"{TOOLS}/python {HERE}/generated_client.py", PYTHONPATH=str(rig.home))
