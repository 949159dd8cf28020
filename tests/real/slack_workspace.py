"""A Slack workspace for tests: the `emulate` package as the Web API, and the requests that Slack would send to `pd`.

The emulator has no slash commands, buttons or shortcuts, so those requests are built here and signed by `slack_sdk`.
"""

import json
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.error import HTTPError
from urllib.parse import parse_qsl, urlencode
from urllib.request import Request, urlopen

from rig import CLIENTS, Rig, until
from slack_sdk import WebClient
from slack_sdk.models.blocks import Block
from slack_sdk.signature import SignatureVerifier

Json = dict[str, Any]

EMULATE = CLIENTS / "emulate/node_modules/.bin/emulate"
PORT = 8480
BOT_TOKEN = "xoxb-pd"
SIGNING_SECRET = "0123456789abcdef0123456789abcdef"
MEMBERS = ["ann", "bob", "cleo", "olga", "sam"]
MEMBER_SCOPES = "chat:write channels:read channels:history im:read im:history pins:read users:read"
# Slack shows an error if the app takes longer to respond.
RESPONSE_SECONDS_MAX = 3


@dataclass
class ApiCall:
    method: str
    arguments: Json
    response: Json


@dataclass
class SignedRequest:
    body: str
    headers: dict[str, str]
    response_path: str


class Handler(BaseHTTPRequestHandler):
    server: Endpoint

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        response = self.server.respond(self, body)
        if response is None:
            return
        status, content = response
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def log_message(self, *_: object) -> None:
        pass


class Endpoint(ThreadingHTTPServer):
    """An HTTP server on loopback. If `respond` returns `None`, the connection is closed without a response."""

    def __init__(self, rig: Rig, respond: Callable[[Handler, bytes], tuple[int, bytes] | None]) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.respond = respond
        self.url = f"http://127.0.0.1:{self.server_port}"
        rig.enter_context(self)
        threading.Thread(target=self.serve_forever, daemon=True).start()
        rig.callback(self.shutdown)


class Workspace:
    def __init__(self, rig: Rig, bot_scopes: list[str]) -> None:
        self.rig = rig
        self.calls: list[ApiCall] = []
        # Every message that `pd` sent outside the Web API: in a response, or to a `response_url`.
        self.ephemeral: list[Json] = []
        self.delayed: dict[str, list[Json]] = {}
        self.hooks = Endpoint(rig, self.receive_delayed)

        tokens = [{"token": f"xoxp-{name}", "user": name, "scopes": MEMBER_SCOPES} for name in MEMBERS]
        seed = {
            "strict_scopes": True,
            "users": [{"name": name, "email": f"{name}@example.org"} for name in [*MEMBERS, "pd"]],
            "channels": [{"name": "ops", "topic": "Be kind"}],
            "tokens": [*tokens, {"token": BOT_TOKEN, "user": "pd", "scopes": bot_scopes}],
        }
        # JSON is valid YAML.
        (rig.home / "seed.yaml").write_text(json.dumps({"slack": seed}))
        rig.start(f"node {EMULATE} start --service slack --port {PORT} --seed seed.yaml")
        members = until(lambda: self.api("ann", "users.list"))["members"]
        self.ids = {member["name"]: member["id"] for member in members}
        self.team_id = self.api("ann", "auth.test")["team_id"]
        self.ops = self.channels("ops")[0]["id"]

    def relay(self, drops_response: Callable[[str, ApiCall], bool]) -> str:
        """Returns the URL of a relay to the emulator. A server appends its name and `/api`.

        The relay records each call. It also lets a test kill a server after a call has taken effect, but before the
        server has seen the response.
        """

        def forward(handler: Handler, body: bytes) -> tuple[int, bytes] | None:
            _, server, _, method = handler.path.split("/")
            headers = {name: handler.headers[name] for name in ["Authorization", "Content-Type"]}
            try:
                response = urlopen(Request(f"http://127.0.0.1:{PORT}/api/{method}", body, headers), timeout=30)
            except HTTPError as error:
                response = error
            with response:
                content = response.read()
            arguments = json.loads(body) if "json" in headers["Content-Type"] else dict(parse_qsl(body.decode()))
            call = ApiCall(method, arguments, json.loads(content))
            self.calls.append(call)
            return None if drops_response(server, call) else (response.status, content)

        return Endpoint(self.rig, forward).url

    def receive_delayed(self, handler: Handler, body: bytes) -> tuple[int, bytes]:
        message = json.loads(body)
        self.ephemeral.append(message)
        self.delayed.setdefault(handler.path, []).append(message)
        return 200, b"{}"

    def api(self, member: str, method: str, **arguments: str) -> Json:
        client = WebClient(f"xoxp-{member}", base_url=f"http://127.0.0.1:{PORT}/api/")
        return client.api_call(method, data=arguments).data

    def channels(self, prefix: str) -> list[Json]:
        """Includes archived channels."""
        channels = self.api("ann", "conversations.list")["channels"]
        return [channel for channel in channels if channel["name"].startswith(prefix)]

    def topic(self, channel: str) -> str:
        return self.api("ann", "conversations.info", channel=channel)["channel"]["topic"]["value"]

    def members(self, channel: str) -> set[str]:
        ids = self.api("ann", "conversations.members", channel=channel)["members"]
        return {name for name, member in self.ids.items() if member in ids}

    def posts(self, channel: str, reader: str = "ann") -> list[Json]:
        """Returns the bot's messages, without thread replies and notices such as topic changes."""
        messages = self.api(reader, "conversations.history", channel=channel)["messages"]
        return [message for message in messages if message["user"] == self.ids["pd"] and "subtype" not in message]

    def direct_messages(self, member: str) -> list[Json]:
        conversations = self.api(member, "conversations.list", types="im")["channels"]
        return [message for conversation in conversations for message in self.posts(conversation["id"], member)]

    def thread(self, channel: str, message: Json) -> list[Json]:
        return self.api("ann", "conversations.replies", channel=channel, ts=message["ts"])["messages"][1:]

    def pinned(self, channel: str) -> list[Json]:
        return [item["message"] for item in self.api("ann", "pins.list", channel=channel)["items"]]

    def sent_messages(self) -> list[Json]:
        """Returns every version of every message, as `pd` sent it."""
        return [call.arguments for call in self.calls if call.method.startswith("chat.")] + self.ephemeral

    def command(self, member: str, channel: str, text: str) -> SignedRequest:
        fields = {"command": "/pd", "text": text, "team_id": self.team_id, "user_id": self.ids[member]}
        return self.sign(lambda common: fields | {"channel_id": channel} | common)

    def press(self, member: str, channel: str, message: Json, label: str) -> SignedRequest:
        action = buttons(message)[label] | {"action_ts": f"{time.time():.6f}"}
        container = {"type": "message", "channel_id": channel, "message_ts": message["ts"]}
        return self.interaction(member, channel, message, type="block_actions", container=container, actions=[action])

    def shortcut(self, member: str, channel: str, message: Json, callback_id: str) -> SignedRequest:
        action_ts = f"{time.time():.6f}"
        return self.interaction(member, channel, message, type="message_action", callback_id=callback_id, action_ts=action_ts)

    def interaction(self, member: str, channel: str, message: Json, **fields: Any) -> SignedRequest:
        payload = {
            "team": {"id": self.team_id, "domain": "emulate"},
            "user": {"id": self.ids[member], "team_id": self.team_id},
            "channel": {"id": channel},
            "message": message,
            **fields,
        }
        return self.sign(lambda common: {"payload": json.dumps(payload | common)})

    def sign(self, form: Callable[[Json], Json]) -> SignedRequest:
        """`form` adds the fields that every request has to its own."""
        trigger_id = uuid.uuid4().hex
        body = urlencode(form({"trigger_id": trigger_id, "response_url": f"{self.hooks.url}/{trigger_id}"}))
        timestamp = str(int(time.time()))
        signature = SignatureVerifier(SIGNING_SECRET).generate_signature(timestamp=timestamp, body=body)
        headers = {"X-Slack-Request-Timestamp": timestamp, "X-Slack-Signature": str(signature)}
        return SignedRequest(body, headers, f"/{trigger_id}")

    def send(self, server_url: str, request: SignedRequest) -> str:
        """Returns the text of the reply that the member sees."""
        earlier = len(self.delayed.get(request.response_path, []))
        post = Request(f"{server_url}/answers/slack", request.body.encode(), request.headers)
        with urlopen(post, timeout=RESPONSE_SECONDS_MAX) as response:
            content = response.read()
        reply = json.loads(content) if content else None
        if reply:
            self.ephemeral.append(reply)

        def delayed_reply() -> Json:
            replies = self.delayed.get(request.response_path, [])[earlier:]
            assert replies, "no reply at the response_url"
            return replies[0]

        if not reply or visible_text(reply).startswith("Not done yet"):
            reply = until(delayed_reply)
        assert reply["response_type"] == "ephemeral" and not reply["replace_original"], reply
        return visible_text(reply)


def objects(value: Any) -> Iterator[Json]:
    """Yields every JSON object in a value, at any depth."""
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    if isinstance(value, list):
        for item in value:
            yield from objects(item)


def visible_text(message: Json) -> str:
    parts = [part for part in objects(message.get("blocks")) if isinstance(part.get("text"), str)]
    # The spans of rich text continue a line.
    text = "".join(part["text"] + ("" if part["type"] in ("text", "link") else "\n") for part in parts)
    return text or message["text"]


def buttons(message: Json) -> dict[str, Json]:
    return {part["text"]["text"]: part for part in objects(message["blocks"]) if part.get("type") == "button"}


def has_valid_blocks(message: Json) -> bool:
    """The SDK checks Slack's limits when it serializes a block, and drops the fields that it does not know."""
    blocks = message["blocks"]
    return 0 < len(blocks) <= 50 and [block.to_dict() for block in Block.parse_all(blocks)] == blocks


def parsed_text(message: Json) -> str:
    """Returns the parts of a message in which Slack turns `<...>` into mentions and links."""
    formatted = [part["text"] for part in objects(message.get("blocks")) if part.get("type") == "mrkdwn"]
    return "\n".join([message.get("text", ""), message.get("topic", ""), *formatted])
