"""Twilio's SDK judges what `pd` sends to Twilio, and signs what Twilio sends to `pd`."""

import inspect
import json
import logging
import queue
import re
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any
from urllib.parse import parse_qsl
from xml.etree import ElementTree

import requests
from rig import Rig, until
from twilio.http import HttpClient
from twilio.http.response import Response
from twilio.request_validator import RequestValidator
from twilio.rest import Client
from twilio.twiml import TwiML
from twilio.twiml.messaging_response import MessagingResponse
from twilio.twiml.voice_response import VoiceResponse

Form = dict[str, str]

ACCOUNT, TOKEN, ANN = "AC" + "0" * 32, "9f2b6c0e1d3a4857", "+493023125001"
URL = "http://127.0.0.1:7434"
TITLE = "disk <b> & 'Füße' </Say> full"

CONFIG = """
listen = "127.0.0.1:7434"
public_url = "{url}"
[deliver.twilio]
account = "{account}"
token_file = "twilio-token"
from = "+15550100100"
url = "http://127.0.0.1:{port}"
callbacks = true
"""

TEAM = f"""
[[users]]
email = "ann@example.org"
name = "Ann"
contact_methods = [
  {{ type = "sms", label = "text", address = "{ANN}" }},
  {{ type = "phone", label = "call", address = "{ANN}" }},
]
notification_rules = [{{ urgency = "high", contact_method = "text" }}, {{ urgency = "high", contact_method = "call" }}]

[[escalation_policies]]
name = "default"
levels = [{{ delay = "30m", targets = [{{ user = "ann@example.org" }}] }}]
"""


class Recorder(HttpClient):
    """Keeps the SDK's request instead of sending it."""

    def __init__(self) -> None:
        super().__init__(logging.getLogger(__name__), is_async=False)
        self.seen: tuple[str, Form] = ("", {})

    def request(self, method: str, url: str, *_: object, **parts: Any) -> Response:
        self.seen = (url.removeprefix("https://api.twilio.com"), parts["data"])
        return Response(201, "{}")


def arguments(function: Callable[..., object], fields: Form) -> Form:
    """The fields under the SDK's names, all of which the function must declare."""
    named = {re.sub(r"(?<=.)([A-Z])", r"_\1", name).lower(): value for name, value in fields.items()}
    named = {"from_" if name == "from" else name: value for name, value in named.items()}
    unknown = named.keys() - inspect.signature(function).parameters.keys()
    assert not unknown, f"unknown to the SDK: {unknown}"
    return named


def same_request(path: str, form: Form) -> None:
    recorder = Recorder()
    client = Client(ACCOUNT, TOKEN, http_client=recorder)
    create = client.calls.create if path.endswith("/Calls.json") else client.messages.create
    create(**arguments(create, form))
    assert recorder.seen == (path, form), recorder.seen


def same_twiml(text: str, document: TwiML) -> str:
    """Builds the document again with the SDK's verbs. Returns what it says."""

    def build(parent: TwiML, element: ElementTree.Element) -> None:
        for child in element:
            verb = getattr(parent, child.tag.lower())
            build(verb(*filter(None, [child.text]), **arguments(verb, child.attrib)), child)

    root = ElementTree.fromstring(text)
    build(document, root)
    assert ElementTree.canonicalize(text) == ElementTree.canonicalize(str(document)), str(document)
    return "".join(root.itertext())


def post(url: str, form: Form, signed: Form | None = None) -> requests.Response:
    signature = RequestValidator(TOKEN).compute_signature(url, signed or form)
    return requests.post(url, data=form, headers={"X-Twilio-Signature": signature}, timeout=30)


def judge(rig: Rig) -> None:
    sent: queue.Queue[tuple[str, Form]] = queue.Queue()

    class Api(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            sent.put((self.path, dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))))
            self.send_response(201)
            self.end_headers()
            self.wfile.write(json.dumps({"sid": "CA1" if "Calls" in self.path else "SM1", "status": "queued"}).encode())

        def log_message(self, *_: object) -> None:
            pass

    api = rig.enter_context(HTTPServer(("127.0.0.1", 0), Api))
    threading.Thread(target=api.serve_forever, daemon=True).start()
    rig.callback(api.shutdown)
    (rig.home / "twilio.toml").write_text(CONFIG.format(url=URL, account=ACCOUNT, port=api.server_port))
    (rig.home / "twilio-token").write_text(TOKEN)
    (rig.home / "team.toml").write_text(TEAM)
    # A server of its own, with its own context.
    rig.env["XDG_CONFIG_HOME"] = str(rig.home / "twilio-context")
    rig.start("pd serve --config twilio.toml --data twilio-data")
    until(lambda: rig.sh("pd apply --yes --file team.toml"))
    rig.sh('pd trigger "$TITLE"', TITLE=TITLE)
    (calls, call), (messages, message) = sorted((sent.get(timeout=30) for _ in range(2)), key=lambda it: it[0])

    rig.call("request for a text", lambda: same_request(messages, message))
    rig.call("request for a call", lambda: same_request(calls, call))
    rig.call("TwiML of a call", lambda: same_twiml(call["Twiml"], VoiceResponse()), lambda said: "Füße" in said)

    def text(sid: str, body: str) -> Form:
        return {"MessageSid": sid, "SmsStatus": "received", "From": ANN, "To": message["From"], "Body": body, "ToCity": ""}

    def press(digit: str) -> str:
        action = ElementTree.fromstring(call["Twiml"])[0].attrib["action"]
        return same_twiml(post(action, {"CallSid": "CA1", "CallStatus": "in-progress", "Digits": digit}).text, VoiceResponse())

    def report() -> str:
        post(message["StatusCallback"], {"MessageSid": "SM1", "MessageStatus": "undelivered", "ErrorCode": "30032"})
        return rig.sh("pd log 1")

    answers = f"{URL}/answers/twilio"
    rig.call("a changed text", lambda: post(answers, text("SM2", "6"), text("SM2", "4")), lambda it: it.status_code == 403)
    rig.call("a signed report", report, lambda log: "toll-free" in log)
    rig.call("a key that repeats", lambda: press("0"), lambda said: "not acknowledged" in said)
    rig.call("a key that acknowledges", lambda: press("4"), lambda said: "acknowledged by you" in said)
    rig.call(
        "a signed text, and the TwiML of its reply",
        lambda: same_twiml(post(answers, text("SM3", "6 #1, a+b & 👍\nok")).content.decode(), MessagingResponse()),
        lambda said: f"{TITLE}: resolved by you" in said,
    )
