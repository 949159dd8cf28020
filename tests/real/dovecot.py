"""SMTP with OAuth 2.0 against Dovecot's submission service, which checks each token with a mock authorization server."""

import json
import secrets
import smtplib
import socket
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl

from rig import Rig, until
from smtp_sink import Sink

MAILBOX = "pd@pd.test"
SUBMISSION_PORT, SINK_PORT, OAUTH_PORT, PD_PORT = 2587, 2525, 2580, 7434

DOVECOT = f"""
base_dir = HOME/dovecot-run
state_dir = HOME/dovecot-state
log_path = /dev/stderr
protocols = submission
listen = 127.0.0.1
hostname = relay.pd.test
ssl = required
ssl_cert = <HOME/cert.pem
ssl_key = <HOME/key.pem
auth_mechanisms = xoauth2
auth_failure_delay = 0
mail_location = maildir:HOME/mail
submission_relay_host = 127.0.0.1
submission_relay_port = {SINK_PORT}
passdb {{
  driver = oauth2
  args = HOME/oauth2.conf
}}
userdb {{
  driver = static
  args = uid=nobody gid=nogroup home=HOME/mail
}}
service submission-login {{
  inet_listener submission {{
    port = {SUBMISSION_PORT}
  }}
}}
# Without the penalty, a failed login does not delay the next one.
service anvil {{
  unix_listener anvil-auth-penalty {{
    mode = 0
  }}
}}
"""

OAUTH2 = f"""
introspection_url = http://127.0.0.1:{OAUTH_PORT}/introspect
introspection_mode = post
username_attribute = email
active_attribute = active
active_value = true
"""

PD = f"""
listen = "127.0.0.1:{PD_PORT}"

[deliver.email]
relays = ["smtp+starttls://127.0.0.1:{SUBMISSION_PORT}"]
from = "{MAILBOX}"

[deliver.email.oauth]
provider = "microsoft"
token_url = "http://127.0.0.1:{OAUTH_PORT}/token"
client_id = "pd"
client_secret_file = "client-secret"
refresh_token_file = "refresh-token"
"""

TEAM = """
pd user create ann@example.org --name Ann
pd policy create ops ann
"""


class AuthorizationServer(ThreadingHTTPServer):
    """Issues tokens as long as Microsoft's, and replaces the refresh token each time."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", OAUTH_PORT), AuthorizationHandler)
        self.refresh_token = "initial"
        self.active: set[str] = set()
        self.issued = 0

    def issue(self) -> str:
        token = secrets.token_urlsafe(1500)
        self.active.add(token)
        return token

    def respond(self, path: str, form: dict[str, str]) -> tuple[int, dict[str, object]]:
        if path == "/introspect":
            return 200, {"active": form.get("token") in self.active, "email": MAILBOX}
        if (form.get("client_secret"), form.get("refresh_token")) != ("secret", self.refresh_token):
            return 400, {"error": "invalid_grant"}
        self.issued += 1
        self.refresh_token = secrets.token_urlsafe()
        return 200, {"access_token": self.issue(), "expires_in": 3600, "refresh_token": self.refresh_token}


class AuthorizationHandler(BaseHTTPRequestHandler):
    server: AuthorizationServer

    def do_POST(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        status, response = self.server.respond(self.path, form)
        body = json.dumps(response).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


def start_dovecot(rig: Rig) -> None:
    # Dovecot's processes run as other users.
    rig.home.chmod(0o755)
    (rig.home / "dovecot.conf").write_text(DOVECOT.replace("HOME", str(rig.home)))
    (rig.home / "oauth2.conf").write_text(OAUTH2)
    rig.sh("install -d -o nobody mail")
    rig.start("dovecot -F -c dovecot.conf")
    until(lambda: socket.create_connection(("127.0.0.1", SUBMISSION_PORT)).close())


def send_with_smtplib(rig: Rig, token: str) -> bool:
    """Whether Dovecot accepts the token from a client other than `pd`."""
    with smtplib.SMTP("127.0.0.1", SUBMISSION_PORT, timeout=30) as client:
        client.starttls(context=ssl.create_default_context(cafile=rig.home / "ca.pem"))
        client.ehlo()
        proof = f"user={MAILBOX}\1auth=Bearer {token}\1\1"
        try:
            client.auth("XOAUTH2", lambda challenge=None: "" if challenge else proof, initial_response_ok=False)
        except smtplib.SMTPAuthenticationError:
            return False
        client.sendmail(MAILBOX, ["ann@example.org"], "Subject: control\r\n\r\ncontrol")
        return True


def run(rig: Rig) -> None:
    oauth, sink = AuthorizationServer(), Sink(SINK_PORT)
    for server in (oauth, sink):
        rig.enter_context(server)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        rig.callback(server.shutdown)
    start_dovecot(rig)
    rig.call("control: Dovecot accepts an active token", lambda: send_with_smtplib(rig, oauth.issue()), bool)
    rig.call("control: Dovecot rejects another token", lambda: not send_with_smtplib(rig, "unknown"), bool)

    # A second server, since the rig's own sends through a relay without a login.
    home = rig.home / "oauth"
    home.mkdir()
    (home / "pd.toml").write_text(PD)
    (home / "client-secret").write_text("secret\n")
    (home / "refresh-token").write_text(oauth.refresh_token)
    rig.start(f"env --chdir={home} pd serve --config pd.toml --data data", HOME=str(home))

    def pd(script: str) -> str:
        return rig.sh(script, HOME=str(home))

    def trigger(title: str) -> None:
        # The first page of a service does not wait for a bundle.
        pd(f"pd service create {title} --policy ops; pd trigger --service {title} {title}")

    def page(title: str) -> int:
        """Returns how many tokens have been issued by the time the email arrives."""
        trigger(title)
        sink.wait_for(title)
        return oauth.issued

    def look_for_problem() -> None:
        status = pd("pd status || true")
        assert "[deliver.email.oauth]" in status, status

    until(lambda: pd("pd list"))
    pd(TEAM)
    rig.call("a page is sent with a token", lambda: page("first-page"), lambda issued: issued == 1)
    rig.call("the token is reused", lambda: page("second-page"), lambda issued: issued == 1)
    oauth.active.clear()
    rig.call("a revoked token is replaced", lambda: page("third-page"), lambda issued: issued == 2)
    rig.call(
        "the new refresh token is saved",
        lambda: (home / "refresh-token").read_text().strip(),
        lambda saved: saved == oauth.refresh_token,
    )
    oauth.active.clear()
    oauth.refresh_token = "revoked"
    trigger("fourth-page")
    rig.call("a rejected login shows in the status", lambda: until(look_for_problem))
