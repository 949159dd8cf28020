"""Postfix, Alertmanager and Zabbix's scripts. A step counts if the incidents are as they should be afterwards."""

import email
import email.policy
import gzip
import json
import re
import shlex
import socket
import textwrap
import time

from rig import HERE, URL, until

POSTFIX = """
compatibility_level = 3.6
myhostname = mail.example.org
inet_interfaces = 127.0.0.1
inet_protocols = ipv4
queue_directory = {home}/queue
data_directory = {home}/state
maillog_file = {home}/postfix.out
maillog_file_prefixes = {home}
mydestination =
alias_maps =
smtp_dns_support_level = disabled
smtp_host_lookup = native
smtp_tls_security_level = encrypt
relayhost = [127.0.0.1]:587
virtual_mailbox_domains = example.org
virtual_mailbox_base = {home}/mail
virtual_mailbox_maps = static:inbox/
virtual_uid_maps = static:65534
virtual_gid_maps = static:65534
queue_run_delay = 2s
minimal_backoff_time = 2s
maximal_backoff_time = 4s
"""


def postfix(rig):
    home = rig.home
    rig.sh("chmod 711 .; mkdir etc queue; install -d -o nobody mail; cp /usr/share/postfix/master.cf.dist etc/master.cf")
    (home / "etc/main.cf").write_text(POSTFIX.format(home=home))
    rig.sh(f"postconf -c etc -F '*/*/chroot = n'; postfix -c {home}/etc start")
    rig.callback(rig.sh, f"postfix -c {home}/etc stop")
    rig.integration("email", f"--address shop@pd.test --settings {HERE}/../../docs/senders/mail-rules.toml")

    def swaks(subject, options="", to="shop@pd.test", port=25):
        rig.sh(f"swaks --server 127.0.0.1:{port} --from cron@example.org --to {to} --h-Subject {shlex.quote(subject)} {options}")

    def step(name, subject, title, *statuses, **how):
        return rig.call(name, lambda: (swaks(subject, **how), rig.expect(title, *statuses))[1])

    def logged(pattern):
        assert re.search(pattern, (home / "postfix.out").read_text()), pattern

    def events(incident, count):
        assert len(rig.json(f"pd show {incident['id']}")["events"]) == count

    def page():
        mails = [email.message_from_bytes(it.read_bytes(), policy=email.policy.default) for it in home.glob("mail/inbox/new/*")]
        found = [it for it in mails if "disk on db-1" in it["Subject"] and it["Reply-To"]]
        assert found, "no page has come"
        return found[0]["Reply-To"].addresses[0].addr_spec

    first = step("opens", "PROBLEM: disk on db-1", "disk on db-1", "triggered")
    rig.call("joins", lambda: (swaks("PROBLEM: disk on db-1"), until(lambda: events(first, 2))))
    reply = {"to": until(page), "options": "--body $'ack\\n\\n> resolve'"}
    step("a reply to the page acknowledges", "Re: disk on db-1", "disk on db-1", "acknowledged", **reply)
    step("resolves", "OK: disk on db-1", "disk on db-1", "resolved")
    step("swaks itself, with STARTTLS", "PROBLEM: fan on db-2", "fan on db-2", "triggered", options="--tls", port=587)
    step("an encoded subject", "=?iso-8859-1?q?K=FChlung?=", "Kühlung", "triggered")
    rig.call("no relaying", lambda: (swaks("spam", to="ann@example.com"), until(lambda: logged("status=bounced.* 550 "))))

    rig.disk_fault.write_text("EROFS")
    rig.call("451 while the store is down", lambda: (swaks("PROBLEM: late"), until(lambda: logged("status=deferred.* 451 "))))
    rig.disk_fault.unlink()
    rig.call("the mail comes later by itself", lambda: rig.expect("late", "triggered"))


def pasted(rig, kind):
    """Adds an integration, and returns the blocks that `pd` says to paste."""
    said = rig.sh(f"pd integration add shop {kind}")
    return [textwrap.dedent(block) for block in said.split("\n\n") if block.startswith("    ")]


def alertmanager(rig):
    named = "'{{ .CommonLabels.alertname }}'"
    receivers = {
        "events-v2": f"pagerduty_configs: [{{url: '{URL}/v2/enqueue', routing_key: '{rig.key}', description: {named}}}]",
        "events-v1": f"pagerduty_configs: [{{service_key: '{rig.integration('events-v1')}', description: {named}}}]",
        "opsgenie": f"opsgenie_configs: [{{api_url: '{URL}/', api_key: '{rig.integration('opsgenie')}', update_alerts: true}}]",
    }
    names = [*receivers, "pd"]
    routes = ", ".join(f"{{receiver: {name}, matchers: ['alertname=by-{name}']}}" for name in names)
    (rig.home / "alertmanager.yml").write_text(
        f"route: {{receiver: nobody, group_by: [alertname], group_wait: 1s, group_interval: 1s, routes: [{routes}]}}\n"
        + pasted(rig, "alertmanager")[0]
        + "\n  - name: nobody"
        + "".join(f"\n  - {{name: {name}, {settings}}}" for name, settings in receivers.items())
    )
    rig.start(
        "prometheus-alertmanager --config.file alertmanager.yml --storage.path alerts"
        " --web.listen-address 127.0.0.1:9093 --cluster.listen-address ''"
    )
    until(lambda: socket.create_connection(("127.0.0.1", 9093)).close())

    def alert(name, instance, *statuses, end=""):
        rig.sh(f"amtool --alertmanager.url http://127.0.0.1:9093 alert add by-{name} instance={instance} {end}")
        if statuses:
            rig.expect(f"by-{name}", *statuses)

    over = "--end 2020-01-01T00:00:01Z"
    for name in names:
        rig.call(f"{name}: fires", lambda: alert(name, "db-1", "triggered"))
        rig.call(f"{name}: resolves", lambda: alert(name, "db-1", "resolved", end=over))

    rig.disk_fault.write_text("EROFS")
    for name in names:
        alert(name, "db-2")
    time.sleep(3)
    rig.disk_fault.unlink()
    for name in names:
        rig.call(f"{name}: tries again after the store was down", lambda: rig.expect(f"by-{name}", "resolved", "triggered"))
    rig.call("a group becomes alerts", lambda: alert("pd", "db-3", "resolved", "triggered", "triggered"))
    rig.call("they end one by one", lambda: alert("pd", "db-2", "resolved", "resolved", "triggered", end=over))

    def late():
        alert("pd", "db-3", end=f"--start 2020-01-01T00:00:00Z {over}")
        until(lambda: rig.sh("pd integration watch --since 1h --once | grep 'out of order'"))
        rig.expect("by-pd", "resolved", "resolved", "triggered")

    rig.call("the end of an earlier period changes nothing", late)

    def forwarded(count):
        assert len(rig.json("amtool --alertmanager.url http://127.0.0.1:9093 alert query dedup_key=moving")) == count

    rig.sh("pd forward create shop alertmanager http://127.0.0.1:9093; pd trigger moving --service shop --dedup-key moving")
    rig.call("a forward fires there", lambda: until(lambda: forwarded(1)))
    rig.call("and is resolved from here", lambda: (rig.sh("pd resolve moving"), until(lambda: forwarded(0))))


def zabbix(rig):
    with gzip.open("/usr/share/zabbix-server-pgsql/data.sql.gz", "rt") as file:
        data = file.read()

    def shipped(name, **settings):
        """The script and the parameters of a media type that comes with Zabbix."""
        number, script = re.search(rf"INTO media_type .* values \('(\d+)','4','{name}',.*?E'((?:[^']|'')*)'", data).groups()
        parameters = re.findall(rf"INTO media_type_param .* values \('\d+','{number}','(.*)','(.*)'\)", data)
        return script.replace("''", "'").replace("\\\\", "\\"), dict(parameters) | settings

    parameters, script, *_ = pasted(rig, "zabbix")
    genie = {"opsgenie_api": f"{URL}/v2/alerts", "opsgenie_web": URL, "opsgenie_token": rig.integration("opsgenie")}
    media_types = {
        "PagerDuty": shipped("PagerDuty", token=rig.key),
        "Opsgenie": shipped("Opsgenie", **genie),
        "pd": (script, dict(line.split() for line in parameters.splitlines())),
    }
    steps = [
        ("a problem", "triggered", {}),
        ("its acknowledgement", "acknowledged", {"EVENT.UPDATE.STATUS": "1", "EVENT.ACK.STATUS": "Yes"}),
        ("its recovery", "resolved", {"EVENT.VALUE": "0"}),
    ]
    for number, (name, (script, parameters)) in enumerate(media_types.items(), 100):
        (rig.home / "script.js").write_text(script)
        title = f"Load is high, by {name}"
        problem = {
            "EVENT.ID": str(number), "EVENT.SOURCE": "0", "EVENT.VALUE": "1", "EVENT.NSEVERITY": "4", "EVENT.NAME": title,
            "EVENT.UPDATE.STATUS": "0", "EVENT.UPDATE.ACTION": "acknowledged", "EVENT.ACK.STATUS": "No",
            "ALERT.SUBJECT": title, "ALERT.MESSAGE": "load 12", "HOST.NAME": "db-1", "TRIGGER.ID": "7",
        }  # fmt: skip

        def send(macros, status):
            # As in Zabbix, a macro without a value stays as it is.
            given = {key: (problem | macros).get(value.strip("{}"), value) for key, value in parameters.items()}
            rig.sh(f"zabbix_js -s script.js -p {shlex.quote(json.dumps(given))}")
            rig.expect(title, status)

        for what, status, macros in steps:
            rig.call(f"{name}: {what}", lambda: send(macros, status))
