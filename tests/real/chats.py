"""Slack's SDK as the judge of the blocks that `pd` sends, and as the signer of the buttons that it receives."""

import json
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import Request, urlopen

from rig import Rig, until
from slack_sdk.models.blocks import Block
from slack_sdk.signature import SignatureVerifier

SECRET = "0123456789abcdef0123456789abcdef"
LISTEN = "127.0.0.1:8471"
CONVERSATION = "D012AB3CD"
LONG = '<!here> & "💥" ````` '


class WebApi(HTTPServer):
    """Accepts every call, and keeps the messages of each method."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Call)
        self.calls: dict[str, list[Any]] = {"chat.postMessage": [], "chat.update": []}

    def latest(self, method: str, text: str) -> Any:
        def look() -> Any:
            found = [message for message in self.calls[method] if text in json.dumps(message)]
            assert found, f"no {method} with {text}"
            return found[-1]

        return until(look, 90)


class Call(BaseHTTPRequestHandler):
    server: WebApi

    def do_POST(self) -> None:
        method = self.path.rpartition("/")[2]
        calls = self.server.calls.setdefault(method, [])
        # `auth.test` has no body.
        calls.append(json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}"))
        channel = {"id": CONVERSATION} if method == "conversations.open" else CONVERSATION
        body = json.dumps({"ok": True, "channel": channel, "ts": f"1503435956.{len(calls):06}"}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


def is_valid(message: Any) -> bool:
    """The SDK checks its limits when it writes a block, and leaves out what it does not know."""
    return bool(message["blocks"]) and [block.to_dict() for block in Block.parse_all(message["blocks"])] == message["blocks"]


def press(message: Any, label: str, secret: str = SECRET, age: int = 0, addition: str = "") -> int:
    """Returns the status. `addition` is appended to the body after it was signed."""
    buttons = [button for block in message["blocks"] for button in block.get("elements", [])]
    action = next(button for button in buttons if button["text"]["text"] == label) | {"action_ts": f"{time.time():.6f}"}
    container = {"type": "message", "channel_id": CONVERSATION, "message_ts": "1503435956.000001"}
    payload = {"type": "block_actions", "container": container, "actions": [action], "message": message}
    body, at = urlencode({"payload": json.dumps(payload)}), str(int(time.time()) - age)
    signature = SignatureVerifier(secret).generate_signature(timestamp=at, body=body)
    headers = {"X-Slack-Request-Timestamp": at, "X-Slack-Signature": str(signature)}
    try:
        with urlopen(Request(f"http://{LISTEN}/answers/slack", (body + addition).encode(), headers), timeout=30) as response:
            return int(response.status)
    except HTTPError as error:
        return error.code


def slack(rig: Rig) -> None:
    api = rig.enter_context(WebApi())
    threading.Thread(target=api.serve_forever, daemon=True).start()
    rig.callback(api.shutdown)
    home = rig.home / "slack"
    home.mkdir()
    (home / "secret").write_text(SECRET)
    (home / "pd.toml").write_text(
        f'listen = "{LISTEN}"\n[deliver.slack]\nurl = "http://127.0.0.1:{api.server_port}/api"\n'
        f'token_file = "{home}/secret"\nsigning_secret_file = "{home}/secret"\n'
    )
    # The rig names a log after the program.
    (rig.home / "pd-slack").symlink_to("pd")
    rig.start("./pd-slack serve --config slack/pd.toml --data slack/data", HOME=str(home))

    def pd(command: str) -> str:
        return str(rig.sh(f"pd {command}", HOME=str(home)))

    def statuses() -> set[str]:
        incidents = json.loads(pd("api GET /incidents"))["incidents"]
        return {incident["status"] for incident in incidents if incident["service"]["summary"] == "shop"}

    until(lambda: pd("list"))
    pd("user create bob@example.org --name Bob")
    until(lambda: pd("user contact add bob slack U012AB3CD"))
    pd("user rule add bob slack")
    pd("policy create ops bob")
    pd("service create shop --policy ops")
    key = json.loads(pd("integration add shop events --name sender -o json"))["integration_key"]

    def trigger(number: int) -> None:
        event = {
            "routing_key": key,
            "event_action": "trigger",
            "payload": {
                "summary": f"{number} {LONG * 30}",
                "source": "db1",
                "severity": "critical",
                "custom_details": {"log": f"{LONG}\n" * 300},
            },
            "links": [{"href": "https://wiki.example.org/disk?a=1&b=2", "text": LONG}],
            "images": [{"src": "https://graphs.example.org/1.png", "alt": LONG}],
        }
        headers = {"Content-Type": "application/json"}
        urlopen(Request(f"http://{LISTEN}/v2/enqueue", json.dumps(event).encode(), headers), timeout=30).close()

    trigger(1)
    page = api.latest("chat.postMessage", "[#1]")
    rig.call("another secret is refused", lambda: press(page, "Resolve", secret="other"), lambda status: status == 403)
    rig.call("an old signature is refused", lambda: press(page, "Resolve", age=400), lambda status: status == 403)
    rig.call("a changed body is refused", lambda: press(page, "Resolve", addition="&a=b"), lambda status: status == 403)
    rig.call("they change nothing", statuses, lambda found: found == {"triggered"})
    for number in range(2, 8):
        trigger(number)
    bundle = api.latest("chat.postMessage", "Acknowledge all")
    rig.call("a button is accepted", lambda: press(page, "Acknowledge"), lambda status: status == 200)
    rig.call("that of a bundle is accepted", lambda: press(bundle, "Acknowledge all"), lambda status: status == 200)
    rig.call("they acknowledge", statuses, lambda found: found == {"acknowledged"})
    rig.call("the bundle shows it", lambda: api.latest("chat.update", " more)"))
    for method in ["chat.postMessage", "chat.update"]:
        rig.call(f"the blocks of {method}", api.calls[method].copy, lambda messages: all(map(is_valid, messages)))
