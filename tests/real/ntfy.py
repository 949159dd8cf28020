"""The real ntfy server: a page from the event to the button, and its size on the way to telephones."""

import json
import ssl
import urllib.error
import urllib.request
from typing import Any

from rig import CLIENTS, Rig, until

Json = dict[str, Any]

PROGRAM = CLIENTS / "ntfy/bin/ntfy"
SERVER = "http://127.0.0.1:2586"
# It has no upstream server and no Firebase unless they are configured.
CONFIG = """
listen-http: "127.0.0.1:2586"
auth-file: "ntfy-users.db"
auth-default-access: "read-only"
visitor-request-limit-exempt-hosts: "127.0.0.1"
"""
TRACE = "  at com.example.shop.checkout.PaymentService.<init>(PaymentService.java:217) ~[shop-checkout-4.2.jar:4.2]\n" * 35
PODS = {
    f"pod {n}": f"checkout-7f9c6d5b4-x2k{n:02} in namespace shop is waiting: CrashLoopBackOff & restarts > 5. " * 4
    for n in range(13)
}


def go_json(value: object) -> str:
    text = json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    for sign in "<>&":
        text = text.replace(sign, f"\\u{ord(sign):04x}")
    return text


def sizes(message: Json) -> tuple[int, int]:
    """The bytes for Apple, and for Firebase with Android's copy, as the server composes them of a message."""
    names = ["id", "time", "event", "topic", "sequence_id", "priority", "click", "icon", "title", "message"]
    data = {name: str(message.get(name, "")) for name in [*names, "content_type", "encoding"]}
    data |= {"tags": ",".join(message["tags"]), "actions": go_json(message.get("actions", []))}
    alert = {"title": message["title"], "body": message["message"].encode()[:100].decode(errors="replace")}
    apple = data | {"aps": {"alert": alert, "mutable-content": 1}}
    firebase = {"topic": message["topic"], "data": data, "android": {"priority": "high"}, "apns": {"payload": apple}}
    return len(go_json(apple).encode()), len(go_json(firebase).encode())


def received(topic: str, title: str) -> Json:
    """Waits for the message with this in its title."""

    def look() -> Json:
        with urllib.request.urlopen(f"{SERVER}/{topic}/json?poll=1") as lines:
            found = [message for message in map(json.loads, lines) if title in message["title"]]
        assert found, f"no {title} in {topic}"
        return found[-1]

    return until(look)


def browse(rig: Rig, url: str, body: str | None = None, headers: dict[str, str] | None = None) -> tuple[int, str, str]:
    """The status, the origins that may read the reply, and its text."""
    request = urllib.request.Request(url, body.encode() if body else None, {"Origin": SERVER, **(headers or {})})
    try:
        reply = urllib.request.urlopen(request, context=ssl.create_default_context(cafile=rig.home / "ca.pem"))
    except urllib.error.HTTPError as refusal:
        reply = refusal
    with reply:
        return reply.status, reply.headers.get("Access-Control-Allow-Origin", ""), reply.read().decode()


def press(rig: Rig, message: Json, label: str) -> tuple[int, str]:
    """As the web app does it."""
    action = next(action for action in message["actions"] if action["label"] == label)
    return browse(rig, action["url"], action["body"], action["headers"])[:2]


def page(rig: Rig, title: str, details: object) -> Json:
    payload = {"summary": title, "source": "db1", "severity": "critical", "custom_details": details}
    event = json.dumps({"routing_key": rig.key, "event_action": "trigger", "payload": payload})
    assert browse(rig, "https://api.pd.test/v2/enqueue", event, {"Content-Type": "application/json"})[0] == 202
    return received("ann", title)


def fits(message: Json) -> bool:
    apple, firebase = sizes(message)
    print(f"    {len(message['message'].encode())} bytes of text: {apple} for Apple, {firebase} for Firebase")
    return apple <= 4096 and firebase <= 4000


def run(rig: Rig) -> None:
    (rig.home / "ntfy.yml").write_text(CONFIG)
    rig.start(f"{PROGRAM} serve --config ntfy.yml")
    until(lambda: urllib.request.urlopen(f"{SERVER}/v1/health").close())
    rig.sh(f"{PROGRAM} user --config ntfy.yml add --role admin pd", NTFY_PASSWORD="p@ss")
    rig.sh("pd user contact add ann ntfy http://pd:p%40ss@127.0.0.1:2586/ann; pd user rule add ann ntfy")
    rig.sh(f"pd user contact add bob ntfy {SERVER}/bob")
    rig.call("a topic that needs a login", lambda: rig.sh("pd user test bob || true"), lambda told: "USER:PASSWORD" in told)

    rig.sh("pd user test ann")
    test = received("ann", "pd")
    rig.call("a test is loud", lambda: test["priority"], lambda priority: priority == 5)
    rig.call("its button", lambda: press(rig, test, "Confirm receipt"), lambda reply: reply == (200, "*"))
    rig.call("it is answered", lambda: rig.sh("pd user show ann"), lambda shown: "test page acknowledged" in shown)

    message = page(rig, "a stack trace", {"trace": TRACE})
    rig.call("a stack trace fits", lambda: message, lambda it: fits(it) and "PaymentService" in it["message"])
    rig.call("a tap", lambda: browse(rig, message["click"]), lambda reply: reply[1] == "" and "Acknowledge" in reply[2])
    rig.call("Acknowledge", lambda: press(rig, message, "Acknowledge"), lambda reply: reply == (200, "*"))
    rig.call("it is acknowledged", lambda: rig.expect("a stack trace", "acknowledged"))
    rig.call("13 pods fit, and the title stays text", lambda: page(rig, "=?utf-8?Q?pods?= 💥", PODS), fits)
