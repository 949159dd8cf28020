"""A server with a small team, and the count of a client's calls."""

import json
import os
import shlex
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path

URL = "https://api.pd.test"
HERE = Path(__file__).resolve().parent
CLIENTS = Path(os.environ["CLIENTS"])

CONFIG = f"""
listen = "127.0.0.1:443"
public_url = "{URL}"
html_origin = "https://example.pagerduty.com"
tls = {{ cert = "cert.pem", key = "key.pem" }}
deliver.webhook.allow = ["127.0.0.0/8"]
deliver.ntfy.allow = ["127.0.0.0/8"]
smtp = {{ listen = "127.0.0.1:587" }}
deliver.email = {{ relays = ["smtp://127.0.0.1:25"], from = "pd@pd.test", reply_to = "reply@pd.test" }}
"""

SET_UP = """
openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -subj /CN=tests -addext keyUsage=keyCertSign
openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=pd -CA ca.pem -CAkey ca.key \
  -addext basicConstraints=CA:false \
  -addext subjectAltName=IP:127.0.0.1,{names}
# Zabbix trusts only the system's file. The mount is in the namespace of this run.
mount --bind ca.pem /etc/ssl/certs/ca-certificates.crt
cc -shared -fPIC -fvisibility=hidden -o readonly.so {shim}
mkdir -m 700 data
"""

TEAM = """
pd user create ann@example.org --name Ann --role admin --phone '+49 30 23125001'
pd user create bob@example.org --name Bob
pd team create ops
pd schedule create primary --weekly ann,bob --at 'monday 09:00'
pd policy create ops ann primary
pd service create shop --policy ops
pd heartbeat create backup --service shop --period 1d
"""


class Rig(ExitStack):
    def __init__(self, home):
        super().__init__()
        self.home, self.results = Path(home), []
        (self.home / "pd").symlink_to(os.environ["PD"])
        (self.home / "pd.toml").write_text(CONFIG)
        trusted = dict.fromkeys(["SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"], f"{home}/ca.pem")
        self.env = {"HOME": home, "PATH": f"{home}:{os.environ['PATH']}", "NODE_PATH": f"{CLIENTS}/node_modules", **trusted}

    def serve(self):
        names = ",".join(f"DNS:{name}" for name in os.environ["NAMES"].split())
        self.sh(SET_UP.format(names=names, shim=shlex.quote(str(HERE.parent / "shim/readonly.c"))))
        self.callback(self.sh, "umount /etc/ssl/certs/ca-certificates.crt")
        self.disk_fault = self.home / "disk-fault"
        shim = {"LD_PRELOAD": "./readonly.so", "READONLY_DIR": f"{self.home}/data", "READONLY_CONTROL": str(self.disk_fault)}
        self.start("pd serve --config pd.toml --data data", **shim)
        until(lambda: self.sh("pd list"))
        self.sh(TEAM)
        self.token = self.sh("pd key create client --user ann -q")
        self.key = self.integration("events")
        self.ids = {
            name: self.json(f"pd {command}")["id"]
            for name, command in {
                "ANN": "user show ann",
                "BOB": "user show bob",
                "TEAM": "team show ops",
                "SCHEDULE": "schedule show primary",
                "POLICY": "policy show ops",
                "SERVICE": "service show shop",
            }.items()
        }

    def start(self, command, **env):
        """Runs until the rig ends."""
        words = shlex.split(command)
        log = self.enter_context(open(self.home / f"{Path(words[0]).name}.log", "w"))
        process = subprocess.Popen(words, cwd=self.home, env=self.env | env, stdout=log, stderr=log, start_new_session=True)
        self.callback(process.wait)
        self.callback(process.terminate)
        return process

    def sh(self, script, seconds=180, **env):
        done = subprocess.run(
            ["bash", "-ec", script], cwd=self.home, env=self.env | env, input="", capture_output=True, text=True, timeout=seconds
        )
        assert done.returncode == 0, f"{done.stderr[-600:]}{done.stdout[-600:]}"
        return done.stdout.strip()

    def json(self, command):
        return json.loads(self.sh(f"{command} -o json"))

    def integration(self, kind, options=""):
        """Returns its key."""
        return self.json(f"pd integration add shop {kind} --name {kind}-sender {options}")["integration_key"]

    def incidents(self, title):
        return [it for it in self.json("pd api GET /incidents?limit=100")["incidents"] if title in it["title"]]

    def expect(self, title, *statuses):
        """Waits until the incidents with this in their titles have these statuses, and returns the first."""

        def look():
            found = self.incidents(title)
            assert sorted(it["status"] for it in found) == sorted(statuses), [(it["title"], it["status"]) for it in found]
            return found[0] if found else None

        return until(look)

    def call(self, name, work, holds=lambda _: True):
        """Counts a call, which fails if it raises, or if `holds` is false for its result."""
        try:
            result = work()
            assert holds(result), f"unexpected: {result}"
        except Exception as error:
            self.results.append((name, " ".join(f"{type(error).__name__}: {error}".split())[:400]))
            return None
        self.results.append((name, None))
        return result

    def program(self, command, **env):
        """Counts the calls of a program that prints a line for each: its name, a tab, and its error if any."""
        for line in self.sh(command, URL=URL, TOKEN=self.token, KEY=self.key, **self.ids, **env).splitlines():
            name, _, error = line.partition("\t")
            self.results.append((name, error[:400] or None))


def until(look, seconds=30):
    end = time.monotonic() + seconds
    while True:
        try:
            return look()
        except (AssertionError, OSError):
            if time.monotonic() > end:
                raise
            time.sleep(0.2)
