"""What `guest.py` has around the server: a shell, a telephone, a time server, and senders."""

import email.utils
import http.client
import http.server
import json
import re
import select
import socket
import struct
import subprocess
import threading
import time
from pathlib import Path

# Stays right when the machine's clock is set wrong.
BOOT_TIME = time.time() - time.monotonic()
messages = []


def sh(script, stdin="", check=True):
    done = subprocess.run(
        ["bash", "-ec", script], input=stdin, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, cwd="/root", check=False
    )
    assert done.returncode == 0 or not check, f"{script}\n{done.stdout}"
    return done.stdout


def fails(script):
    return sh(f"if {script}; then exit 1; fi")


def wait(what, condition, seconds=180):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out: {what}"
        time.sleep(0.5)
    return result


def rings(part):
    """Waits for a message with this in it."""
    return wait(f"a page with {part!r}", lambda: next((text for text in messages if part in text), None))


def as_written(heading, page="troubleshooting.md"):
    """Runs the commands under this heading of the manual."""
    section = Path("/trial", page).read_text().split(f"## {heading}\n")[1].split("\n## ")[0]
    return sh("".join(re.findall(r"```sh\n(.*?)```", section, re.DOTALL)))


class Telephone(http.server.BaseHTTPRequestHandler):
    """Takes what is published to ntfy."""

    def do_HEAD(self):
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def do_POST(self):
        messages.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.do_HEAD()

    def date_time_string(self, timestamp=None):
        return email.utils.formatdate(BOOT_TIME + time.monotonic(), usegmt=True)

    def log_message(self, *_):
        pass


def serve_time():
    """SNTP, RFC 4330."""
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("127.0.0.1", 123))
    while True:
        question, client = server.recvfrom(128)
        now = struct.pack("!Q", int((BOOT_TIME + time.monotonic() + 2_208_988_800) * 2**32))
        server.sendto(bytes([0x24, 1, 4, 0xEC]) + bytes(8) + b"LOCL" + now + question[40:48] + now + now, client)


def start_surroundings():
    telephone = http.server.ThreadingHTTPServer(("127.0.0.1", 2586), Telephone)
    for work in (telephone.serve_forever, serve_time):
        threading.Thread(target=work, daemon=True).start()


class Load:
    """Two senders that never try again: one keeps its connection, one opens a new one for each event."""

    def __init__(self, name):
        self.name, self.accepted, self.refused, self.longest, self.running = name, [], [], 0, True
        self.key = json.loads(sh("pd context show -o json"))["routing_key"]
        self.threads = [threading.Thread(target=self.send, args=(keeps,), daemon=True) for keeps in (True, False)]
        for thread in self.threads:
            thread.start()
        self.wait_for_more()

    def send(self, keeps):
        connection, number = http.client.HTTPConnection("127.0.0.1", 7433, timeout=120), 0
        while self.running:
            number += 1
            key, began = f"{self.name}-{keeps}-{number}", time.monotonic()
            payload = {"summary": key, "source": "load", "severity": "info"}
            event = {"routing_key": self.key, "event_action": "trigger", "dedup_key": key, "payload": payload}
            # As every pool of connections does: one that was closed while it was idle is not used.
            if connection.sock and select.select([connection.sock], [], [], 0)[0]:
                connection.close()
            try:
                connection.request("POST", "/v2/enqueue", json.dumps(event))
                answer = connection.getresponse()
                answer.read()
                result = answer.status
            except (OSError, http.client.HTTPException) as error:
                result = type(error).__name__
            self.longest = max(self.longest, time.monotonic() - began)
            (self.accepted if result == 202 else self.refused).append((key, result))
            if not keeps or result != 202:
                connection.close()
            time.sleep(0.25)

    def wait_for_more(self):
        count = len(self.accepted)
        wait("events are accepted", lambda: len(self.accepted) > count + 10)

    def finish(self):
        """Checks that no accepted event is lost or there twice, and returns the figures."""
        self.wait_for_more()
        self.running = False
        for thread in self.threads:
            thread.join()
        titles = []

        def are_all_there():
            # By id: an incident that opens meanwhile shifts the pages of the list.
            incidents = json.loads(sh("pd list --limit 10000 -o json 2> notes"))
            titles[:] = {found["id"]: found["title"] for found in incidents}.values()
            return all(key in titles for key, _ in self.accepted)

        wait("every accepted event has its incident", are_all_there)
        assert all(titles.count(key) == 1 for key, _ in self.accepted)
        causes = sorted({str(result) for _, result in self.refused})
        return f"{len(self.accepted)} accepted, {len(self.refused)} refused {causes}, 0 lost; longest wait {self.longest:.1f} s"
