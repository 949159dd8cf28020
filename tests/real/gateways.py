"""The files in docs/gateways: with the real Synapse, and judged by Vonage's SDK."""

import json
import queue
import re
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any
from urllib.parse import parse_qsl, quote, urlencode
from urllib.request import Request, urlopen

from rig import CLIENTS, HERE, Rig, until
from vonage import Auth
from vonage_sms import SmsMessage, SmsResponse

MATRIX = "http://127.0.0.1:8008"
PASSWORD = "passwordOfTheTests"
SECRET = "0123456789abcdef0123456789abcdef0123456789abcdef"

SYNAPSE = {
    "server_name": "pd.test",
    "listeners": [{"port": 8008, "bind_addresses": ["127.0.0.1"], "type": "http", "resources": [{"names": ["client"]}]}],
    "database": {"name": "sqlite3", "args": {"database": "synapse.db"}},
    "signing_key_path": "synapse.key",
    "registration_shared_secret": SECRET,
    "federation_domain_whitelist": [],
    "trusted_key_servers": [],
    "report_stats": False,
    "rc_message": {"per_second": 100, "burst_count": 100},
}


class Installation:
    """A server beside that of the rig, which pages Ann only by the gateway of an example."""

    def __init__(self, rig: Rig, port: int, example: str, changes: dict[str, str], secret: str) -> None:
        self.rig, self.home, self.url = rig, rig.home / str(port), f"http://127.0.0.1:{port}"
        self.home.mkdir()
        config = (HERE.parent.parent / f"docs/gateways/{example}.toml").read_text()
        for name in re.findall(r'"/etc/pd/(.*?)"', config):
            (self.home / name).write_text(secret)
        for old, new in (changes | {"/etc/pd": str(self.home)}).items():
            assert old in config, old
            config = config.replace(old, new)
        (self.home / "pd.toml").write_text(f'listen = "127.0.0.1:{port}"\npublic_url = "{self.url}"\n{config}')
        # The rig names a log after the program.
        (rig.home / f"pd-{port}").symlink_to("pd")
        rig.start(f"./pd-{port} serve --config {port}/pd.toml --data {port}/data", HOME=str(self.home))
        until(lambda: self.pd("list"))

    def pd(self, command: str) -> str:
        return self.rig.sh(f"pd {command}", HOME=str(self.home))

    def page_by(self, channel: str, address: str) -> None:
        self.pd("user create ann@example.org --name Ann")
        until(lambda: self.pd(f"user contact add ann {channel} '{address}'"))
        self.pd(f"user rule add ann {channel}")
        self.pd("policy create ops ann")
        self.pd("service create shop --policy ops")

    def trigger(self, title: str) -> None:
        self.pd(f"trigger --service shop '{title}'")

    def expect(self, command: str, text: str) -> None:
        def look() -> None:
            printed = self.pd(command)
            assert text in printed, printed

        until(look)


def fetch(url: str, body: bytes | None = None, headers: dict[str, str] | None = None) -> str:
    with urlopen(Request(url, body, headers or {}), timeout=30) as response:
        return response.read().decode()


def acknowledge(link: str) -> None:
    """Presses the button, and the one with which the page asks a new browser once more."""
    page = fetch(link, b"choice=acknowledge")
    if "Tap again to confirm" in page:
        fetch(link, urlencode(re.findall(r'type="hidden" name="(.*?)" value="(.*?)"', page)).encode())


def matrix(path: str, token: str | None = None, body: object = None) -> Any:
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    return json.loads(fetch(f"{MATRIX}/_matrix/client/{path}", None if body is None else json.dumps(body).encode(), headers))


def log_in(rig: Rig, user: str) -> Any:
    rig.sh(f"{CLIENTS}/synapse/bin/register_new_matrix_user -c synapse.yaml -u {user} -p {PASSWORD} --no-admin {MATRIX}")
    identifier = {"type": "m.id.user", "user": user}
    return matrix("v3/login", body={"type": "m.login.password", "identifier": identifier, "password": PASSWORD})


def synapse(rig: Rig) -> None:
    (rig.home / "synapse.yaml").write_text(json.dumps(SYNAPSE))
    server = f"{CLIENTS}/synapse/bin/synapse_homeserver -c synapse.yaml"
    rig.sh(f"{server} --generate-keys")
    rig.start(server)
    until(lambda: matrix("versions"), 180)
    ann = log_in(rig, "ann")["access_token"]
    login = rig.call("the token of a login lasts", lambda: log_in(rig, "pd"), lambda login: "expires_in_ms" not in login)
    bot = login["access_token"]
    # The bot may mention the whole room, so only its messages can keep it from that.
    levels = {"notifications": {"room": 0}}
    room = matrix("v3/createRoom", ann, {"invite": ["@pd:pd.test"], "power_level_content_override": levels})["room_id"]

    def install(port: int, shared: str) -> Installation:
        changes = {"https://matrix.example.org": MATRIX, "shared = true": f"shared = {shared}"}
        installation = Installation(rig, port, "matrix", changes, bot)
        installation.page_by("gateway", f"matrix:{room}")
        return installation

    def notification(title: str) -> Any:
        def look() -> Any:
            all = matrix("v3/notifications", ann)["notifications"]
            found = [it for it in all if title in it["event"]["content"].get("body", "")]
            assert len(found) == 1, all
            return found[0]

        return until(look)

    def link(title: str) -> str:
        return notification(title)["event"]["content"]["body"].split()[-1]

    early, private, shared = install(8101, "true"), install(8102, "false"), install(8103, "true")
    early.trigger("before the bot has joined")
    rig.call("a bot that has not joined is told", lambda: early.expect("log 1", "M_FORBIDDEN"))
    matrix(f"v3/join/{quote(room)}", bot, {})

    private.trigger("disk full, @room and @ROOM")
    highlight = {"set_tweak": "highlight"}
    rig.call("a page mentions nobody", lambda: notification("disk full"), lambda it: highlight not in it["actions"])
    rig.call("its link has a button", lambda: fetch(link("disk full")), lambda page: 'value="acknowledge"' in page)
    rig.call("the button is pressed", lambda: acknowledge(link("disk full")))
    rig.call("the incident is acknowledged", lambda: private.expect("show 1", "acknowledged"))

    shared.trigger("of the second installation")
    rig.call("the first page of a second installation arrives", lambda: notification("second installation"))
    rig.call("a shared room gets no button", lambda: fetch(link("second installation")), lambda page: "<button" not in page)


def vonage(rig: Rig) -> None:
    requests: queue.Queue[tuple[str, dict[str, str]]] = queue.Queue()
    accepted = {"message-count": "2", "messages": [{"status": "0", "message-id": f"part{n}"} for n in (1, 2)]}

    class Api(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            form = self.rfile.read(int(self.headers["Content-Length"])).decode()
            requests.put((self.headers["Authorization"], dict(parse_qsl(form))))
            self.send_response_only(200)
            self.end_headers()
            self.wfile.write(json.dumps(accepted).encode())

    api = rig.enter_context(HTTPServer(("127.0.0.1", 0), Api))
    threading.Thread(target=api.serve_forever, daemon=True).start()
    rig.callback(api.shutdown)
    installation = Installation(rig, 8101, "vonage", {"https://rest.nexmo.com": f"http://127.0.0.1:{api.server_port}"}, SECRET)
    installation.page_by("sms", "+447700900123")
    installation.trigger("disk full on db1 🔥")
    authorization, form = requests.get(timeout=60)

    def as_the_sdk_sends_it() -> dict[str, Any]:
        fields = {"from_" if name == "from" else name: value for name, value in form.items()}
        return SmsMessage(**fields).model_dump(by_alias=True, exclude_none=True)

    def report(receipt: str) -> str:
        return fetch(form["callback"], json.dumps({"messageId": receipt, "status": "failed", "err-code": "6"}).encode())

    rig.call("the login", Auth(api_key="API_KEY", api_secret=SECRET).create_basic_auth_string, authorization.__eq__)
    rig.call("the message", as_the_sdk_sends_it, form.__eq__)
    for part in reversed(SmsResponse(**accepted).messages):
        rig.call(f"a report on {part.message_id}", lambda receipt=part.message_id: report(receipt))
    rig.call("the report is in the timeline", lambda: installation.expect("log 1", "failed, error 6"))
