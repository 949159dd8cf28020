"""Monit, Nagios, Apprise and ElastAlert 2. A step counts if the incidents are as they should be afterwards."""

import json
import smtplib
import time
from pathlib import Path

from rig import CLIENTS, URL, Rig, until

# With `using tls`, Monit chooses STARTTLS on this port, but TLS from the first byte on 2525.
MONIT = """
set idfile {home}/{name}.id
set statefile {home}/{name}.state
set pidfile {home}/{name}.pid
set daemon 1
set mailserver 127.0.0.1 port 587 username "monit" password "anything" {tls}
set alert shop@pd.test but not on {{ instance }}
check file {name} with path {home}/{name}.ok
"""

MONIT_RULES = """
[[email_parsers]]
action = "resolve"
match_predicate = { type = "contains", part = "subject", matcher = "Exists" }
value_extractors = [{ value_name = "incident_key", type = "regex", part = "subject", regex = '\\S+$' }]

[[email_parsers]]
action = "trigger"
match_predicate = { type = "contains", part = "subject", matcher = "Does not exist" }
value_extractors = [{ value_name = "incident_key", type = "regex", part = "subject", regex = '\\S+$' }]
"""

NAGIOS = """
cfg_file={home}/objects.cfg
log_file={home}/nagios/log
lock_file={home}/nagios/lock
status_file={home}/nagios/status
object_cache_file={home}/nagios/objects
temp_file={home}/nagios/temp
temp_path={home}/nagios
check_result_path={home}/nagios
command_file={home}/nagios/commands
query_socket={home}/nagios/queries
nagios_user=nagios
nagios_group=nagios
check_external_commands=1
enable_environment_macros=1
retain_state_information=0
use_syslog=0
"""

NAGIOS_PASSIVE = ["check_command notify", "active_checks_enabled 0", "max_check_attempts 1", "contacts pd"]

# PagerDuty's plug-in is in no registry. Like it, this posts all macros of the environment as a form.
NAGIOS_COMMAND = f"""#!/bin/bash
for name in "${{!NAGIOS_@}}"; do fields+=(--data-urlencode "${{name#NAGIOS_}}=${{!name}}"); done
exec curl --silent --fail "${{fields[@]}}" --data "pd_nagios_object=$1" {URL}/nagios/2010-04-15/create_event
"""


def shown(rig: Rig, text: str) -> None:
    """Waits until `pd integration watch` has this text."""

    def look() -> None:
        arrivals = rig.sh("pd integration watch --once")
        assert text in arrivals, arrivals

    until(look)


def monit(rig: Rig) -> None:
    (rig.home / "rules.toml").write_text(MONIT_RULES)
    rig.integration("email", "--address shop@pd.test --settings rules.toml")

    def run(name: str, tls: str) -> None:
        (rig.home / f"{name}.rc").write_text(MONIT.format(home=rig.home, name=name, tls=tls))
        (rig.home / f"{name}.rc").chmod(0o600)
        rig.start(f"monit -I -c {rig.home}/{name}.rc")
        rig.call(f"{name}: logs in and alerts", lambda: rig.expect(name, "triggered"))
        (rig.home / f"{name}.ok").touch()
        rig.call(f"{name}: recovers", lambda: rig.expect(name, "resolved"))

    run("in-clear", "")
    run("with-starttls", "using tls")

    def by_smtplib(mechanism: str, at_once: bool) -> None:
        subject = f"by {mechanism}, {at_once}"
        with smtplib.SMTP("127.0.0.1", 587, "localhost", timeout=30) as client:
            client.ehlo()
            client.user, client.password = "script", "anything"
            client.auth(mechanism, getattr(client, f"auth_{mechanism}"), initial_response_ok=at_once)
            client.sendmail("script@example.org", "shop@pd.test", f"Subject: {subject}\r\n\r\n")
        rig.expect(subject, "triggered")

    for how in [("plain", True), ("plain", False), ("login", True), ("login", False)]:
        rig.call(f"smtplib: {how}", lambda how=how: by_smtplib(*how))

    def with_implicit_tls() -> None:
        try:
            smtplib.SMTP_SSL("127.0.0.1", 587, "localhost", timeout=30)
        except OSError:
            shown(rig, "the client used implicit TLS")
        else:
            raise AssertionError("it has connected")

    rig.call("smtplib: TLS from the start is shown as the mistake", with_implicit_tls)


def start_nagios(rig: Rig, command: str) -> Path:
    """Returns the file that takes its commands."""
    contact = ["contact_name pd", f"pager {rig.integration('nagios')}"]
    objects = [("command", ["command_name notify", "command_line /bin/true"])]
    for kind in ["host", "service"]:
        objects.append(("command", [f"command_name {kind}", f"command_line {command} {kind}"]))
        contact += [f"{kind}_notification_commands {kind}", f"{kind}_notification_options a"]
    objects += [
        ("contact", contact),
        ("host", ["host_name db-1", "address 127.0.0.1", *NAGIOS_PASSIVE]),
        ("service", ["host_name db-1", "service_description load", *NAGIOS_PASSIVE]),
    ]
    definitions = ("\n".join([f"define {kind} {{", *lines, "}\n"]) for kind, lines in objects)
    (rig.home / "objects.cfg").write_text("".join(definitions))
    (rig.home / "nagios.cfg").write_text(NAGIOS.format(home=rig.home))
    rig.sh("chmod 711 .; install -d -o nagios nagios")
    rig.start(f"/usr/sbin/nagios4 {rig.home}/nagios.cfg")
    until((rig.home / "nagios/commands").stat)
    return rig.home / "nagios/commands"


def nagios(rig: Rig, script: str = NAGIOS_COMMAND) -> None:
    (rig.home / "notify").write_text(script)
    (rig.home / "notify").chmod(0o755)
    commands = start_nagios(rig, f"{rig.home}/notify")

    def tell(command: str) -> None:
        commands.write_text(f"[{int(time.time())}] {command}\n")

    def step(name: str, command: str, title: str, *statuses: str) -> None:
        rig.call(name, lambda: (tell(command), rig.expect(title, *statuses)))

    def quiet(name: str, command: str, text: str) -> None:
        rig.call(name, lambda: (tell(command), shown(rig, text), rig.expect("is OK")))

    result, custom = "PROCESS_SERVICE_CHECK_RESULT;db-1;load", "SEND_CUSTOM_SVC_NOTIFICATION;db-1;load;0;ann"
    quiet("a custom notice while all is well", f"{custom};a test", "CUSTOM a test")
    step("a problem", f"{result};2;too high", "CRITICAL: too high", "triggered")
    step("its acknowledgement", "ACKNOWLEDGE_SVC_PROBLEM;db-1;load;1;1;0;ann;on it", "too high", "acknowledged")
    step("a custom notice during it", f"{custom};help", "Notice (CUSTOM): load on db-1 is CRITICAL: help", "triggered")
    step("its recovery", f"{result};0;fine", "too high", "resolved")
    step("an unknown state", f"{result};3;no data", "UNKNOWN: no data", "triggered")
    step("its recovery", f"{result};0;fine", "no data", "resolved")
    now = int(time.time())
    quiet("a downtime", f"SCHEDULE_SVC_DOWNTIME;db-1;load;{now};{now + 600};1;0;600;ann;work", "DOWNTIMESTART")
    step("a host is down", "PROCESS_HOST_CHECK_RESULT;db-1;1;no ping", "db-1 is DOWN", "triggered")
    step("and up", "PROCESS_HOST_CHECK_RESULT;db-1;0;ping", "db-1 is DOWN", "resolved")


def apprise(rig: Rig) -> None:
    genie = rig.integration("opsgenie")
    urls = {
        "PagerDuty": f"pagerduty://{rig.key}@unused?action=map",
        "PagerDuty in the EU": f"pagerduty://{rig.key}@unused?action=map&region=eu",
        "Opsgenie": f"opsgenie://{genie}",
        "Opsgenie in the EU with an alias": f"opsgenie://{genie}?region=eu&alias=disk",
    }

    def send(name: str, kind: str, status: str) -> None:
        title = f"by {name}."
        rig.sh(f"{CLIENTS}/python/bin/apprise --storage-path kept -n {kind} -t '{title}' -b 'disk' '{urls[name]}'")
        rig.expect(title, status)

    for name in urls:
        rig.call(f"{name}: a failure", lambda name=name: send(name, "failure", "triggered"))
        rig.call(f"{name}: a success", lambda name=name: send(name, "success", "resolved"))


def elastalert(rig: Rig) -> None:
    pagerduty = {"alert": "pagerduty", "pagerduty_client_name": "logs", "pagerduty_ca_certs": "ca.pem"}
    genie = {"alert": "opsgenie", "opsgenie_key": rig.integration("opsgenie")}
    rules = {
        "Events v1": pagerduty | {"pagerduty_service_key": rig.integration("events-v1")},
        "Events v2": pagerduty | {"pagerduty_service_key": rig.key, "pagerduty_api_version": "v2"},
        "Opsgenie": genie | {"opsgenie_addr": f"{URL}/v2/alerts"},
    }
    (rig.home / "documents.json").write_text(json.dumps([{"@timestamp": "2026-01-05T03:00:00Z", "level": "error"}]))
    (rig.home / "config.yaml").write_text("es_host: 127.0.0.1\n")

    def send(name: str) -> None:
        (rig.home / "rule.yaml").write_text(json.dumps({"name": name, "type": "any", "index": "logs"} | rules[name]))
        # Only the rule's own setting shall make it trust the CA.
        untrusting = "unset REQUESTS_CA_BUNDLE; " if "pagerduty_ca_certs" in rules[name] else ""
        rig.sh(f"{untrusting}{CLIENTS}/elastalert/bin/elastalert-test-rule --data documents.json --alert rule.yaml")
        rig.expect(name, "triggered")

    for name in rules:
        rig.call(name, lambda name=name: send(name))
