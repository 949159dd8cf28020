"""Tries each file of docs/proxies with the real proxy. `tests/production/run` starts it in a network of its own."""

import http.client
import json
import os
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from pathlib import Path

PD = sys.argv[1]
EXAMPLES = Path(__file__).parents[2] / "docs/proxies"
URL = "https://example.com/pd"


def wait_for_port(port):
    for _ in range(300):
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.1)
    sys.exit(f"nothing listens on port {port}")


def proxy_command(name, home):
    """Only the paths of certificates change, and what stands around an example."""
    example = (EXAMPLES / name).read_text().replace("/etc/ssl/example.com", str(home))
    file = home / name
    if name == "nginx.conf":
        file.write_text(f"daemon off; user root; pid {home}/pid; error_log stderr; events {{}} http {{ access_log off; {example} }}")
        return ["nginx", "-c", file]
    if name == "Caddyfile":
        with_certificate = example.replace("example.com {", f"example.com {{\n\ttls {home}/cert.pem {home}/key.pem")
        file.write_text("{\n\tadmin off\n\tlog {\n\t\tlevel ERROR\n\t}\n}\n" + with_certificate)
        return ["caddy", "run", "--config", file]
    file.write_text(example)
    return ["haproxy", "-db", "-f", file]


def request(method, path, source="127.0.0.1", body=None, headers=None):
    trust = ssl.create_default_context(cafile=os.environ["SSL_CERT_FILE"])
    connection = http.client.HTTPSConnection("example.com", context=trust, source_address=(source, 0), timeout=30)
    connection.request(method, "/pd" + path, body, headers or {})
    return connection.getresponse()


def pd(*arguments):
    return subprocess.run([PD, *arguments], check=True, stdout=subprocess.PIPE, text=True).stdout


def check():
    context = json.loads(pd("context", "show", "-o", "json"))
    os.environ.update(PD_URL=URL, PD_TOKEN=context["token"], PD_ROUTING_KEY=context["routing_key"])
    stream = request("GET", "/stream", headers={"Authorization": f"Bearer {context['token']}"})
    while b"synced" not in stream.readline():
        pass
    pd("trigger", "through the proxy")
    # A proxy that buffers would let this time out.
    while b"through the proxy" not in stream.readline():
        pass
    incident = json.loads(pd("show", "1", "-o", "json"))
    assert incident["self"].startswith(f"{URL}/incidents/"), incident["self"]
    assert request("GET", incident["html_url"].removeprefix(URL)).status == 200
    pd("ack", "1")

    payload = {"summary": "large", "source": "a", "severity": "info", "custom_details": "x" * 3_000_000}
    event = {"routing_key": context["routing_key"], "event_action": "trigger", "payload": payload}
    assert request("POST", "/v2/enqueue", body=json.dumps(event)).status == 202

    # Whoever guesses links is stopped, whatever address they claim, and nobody else is.
    claims = ({"X-Forwarded-For": f"198.51.100.{number}"} for number in range(200))
    assert any(request("GET", "/a/guess", "127.0.0.2", headers=claim).status == 429 for claim in claims)
    assert request("GET", "/a/guess", "127.0.0.3").status == 403


def try_proxy(name, home):
    for variable in [name for name in os.environ if name.startswith(("PD_", "XDG_")) or name.lower().endswith("_proxy")]:
        del os.environ[variable]
    os.environ.update(HOME=str(home), SSL_CERT_FILE=str(home / "cert.pem"))
    certificate = (
        "openssl req -x509 -newkey rsa:2048 -nodes -days 90 -keyout key.pem -out cert.pem -subj /CN=pd "
        "-addext subjectAltName=DNS:example.com -addext basicConstraints=critical,CA:FALSE && cat cert.pem key.pem > both.pem"
    )
    subprocess.run(certificate, shell=True, cwd=home, check=True, capture_output=True)
    lines = (EXAMPLES / name).read_text().splitlines()
    (home / "pd.toml").write_text("\n".join(line[1:] for line in lines if line.startswith("#   ")))
    server = subprocess.Popen([PD, "serve", "--config", home / "pd.toml"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    proxy = subprocess.Popen(proxy_command(name, home), stderr=subprocess.DEVNULL)
    try:
        server.stdout.readline()
        wait_for_port(443)
        check()
        print(f"{name}: sub-path, stream, links, a large body and clients' addresses work")
    finally:
        for process in (proxy, server):
            process.terminate()
        for process in (proxy, server):
            process.wait()


for example in sorted(EXAMPLES.iterdir()):
    with tempfile.TemporaryDirectory() as directory:
        try_proxy(example.name, Path(directory))
