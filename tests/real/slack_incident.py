"""A whole incident, from page to postmortem, worked from Slack: on one server, and on two with one killed."""

import itertools
import json
import shutil
import signal
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any
from urllib.request import urlopen

from rig import Rig, until
from slack_workspace import (
    BOT_TOKEN,
    SIGNING_SECRET,
    ApiCall,
    Json,
    SignedRequest,
    Workspace,
    buttons,
    has_valid_blocks,
    objects,
    parsed_text,
    visible_text,
)

PUBLIC_URL = "https://pd.example.org"
# The web app asks the reader to sign in, and the other page is read-only.
SHARED_LINKS = (f"{PUBLIC_URL}/app/incidents/", f"{PUBLIC_URL}/i/")
TITLE = "checkout is down <!channel> <http://x|y>"
NOTE = "restarted the replica"
FIRST_UPDATE = "orders are slow"
LATEST_UPDATE = "we are rolling back"
BRIDGE = "https://meet.example.org/outage"
FINDING = "the 14:02 deploy dropped an index"
POSTGRES_PORT = 8490
# A server keeps the chat work for at least 30 seconds, even if it is killed.
FAILOVER_SECONDS = 90

CONFIG = """
listen = "127.0.0.1:{port}"
public_url = "{public_url}"
node = "{name}"
{store}
[deliver.slack]
url = "{relay}/{name}/api"
token_file = "{home}/slack-token"
signing_secret_file = "{home}/slack-signing-secret"
incident_channel_priority = "P1"
archive_after = "2s"
"""

POSTGRES_STORE = f"""
store.default = "postgres://postgres@127.0.0.1:{POSTGRES_PORT}/postgres"
store.postgres.replication = "none"
"""

# Sam is in the Slack workspace, but has no account.
TEAM = """
pd user create ann@example.org --name Ann --role admin
pd user create bob@example.org --name Bob --role responder
pd user create cleo@example.org --name Cleo --role responder
pd user create olga@example.org --name Olga --role observer
pd schedule create primary --weekly ann --at 'monday 09:00'
pd policy create ops primary
pd service create shop --policy ops
pd channel create ops slack {channel} --on-call primary
pd policy level set ops 1 --channel ops
"""


def start_postgres(rig: Rig) -> None:
    initdb = shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"))
    programs = Path(initdb).resolve().parent
    # PostgreSQL does not run as root, and other users cannot enter the rig's directory.
    data = rig.enter_context(tempfile.TemporaryDirectory(prefix="pd-real-postgres-"))
    shutil.chown(data, "nobody")
    unprivileged = f"setpriv --reuid nobody --regid nogroup --clear-groups env --chdir {data} {programs}"
    rig.sh(f"{unprivileged}/initdb --no-sync --auth=trust --username=postgres --encoding=UTF8 --no-locale {data}")
    rig.start(f"{unprivileged}/postgres -D {data} -h 127.0.0.1 -p {POSTGRES_PORT} -k {data}")
    until(lambda: rig.sh(f"{programs}/pg_isready -h 127.0.0.1 -p {POSTGRES_PORT}"))


class Server:
    def __init__(self, rig: Rig, name: str, port: int, relay: str, store: str) -> None:
        self.url = f"http://127.0.0.1:{port}"
        self.home = rig.home / name
        self.home.mkdir()
        config = CONFIG.format(port=port, public_url=PUBLIC_URL, name=name, store=store, relay=relay, home=rig.home)
        (self.home / "pd.toml").write_text(config)
        options = f"--config {name}/pd.toml --data {name}/data"
        if store:
            rig.sh(f"pd store init {options} --key-file installation.key", HOME=str(self.home))
        # The rig names a log after the program.
        (rig.home / name).with_suffix(".bin").symlink_to("pd")
        self.process = rig.start(f"./{name}.bin serve {options}", HOME=str(self.home))


class Scenario:
    """With `kill_after`, there are two servers. The first one to make a matching call dies before it sees the response."""

    def __init__(self, rig: Rig, kill_after: Callable[[ApiCall], bool] | None = None) -> None:
        self.rig = rig
        self.kill_after = kill_after
        self.killed: Server | None = None
        self.servers: dict[str, Server] = {}
        self.turns = itertools.count()
        self.manifest = json.loads(rig.sh(f"pd setup slack --public-url {PUBLIC_URL}"))
        self.slack = Workspace(rig, self.manifest["oauth_config"]["scopes"]["bot"])

    def run(self) -> None:
        self.start_servers()
        self.set_up()
        self.page()
        self.acknowledge()
        self.run_commands()
        self.open_channel()
        self.save_message()
        self.hand_over()
        self.resolve()
        self.audit()

    def start_servers(self) -> None:
        rig = self.rig
        (rig.home / "slack-token").write_text(BOT_TOKEN)
        (rig.home / "slack-signing-secret").write_text(SIGNING_SECRET)
        relay = self.slack.relay(self.kill_if_due)
        if self.kill_after:
            start_postgres(rig)
            rig.sh("umask 077; openssl rand -base64 32 >installation.key")
        store = POSTGRES_STORE if self.kill_after else ""
        first = self.servers["pd-1"] = Server(rig, "pd-1", 8481, relay, store)
        home = str(first.home)
        until(lambda: rig.sh("pd list", HOME=home), 60)
        rig.sh(TEAM.format(channel=self.slack.ops), HOME=home)
        self.token = rig.sh("pd key create laptop --user ann -q", HOME=home)
        if self.kill_after:
            second = self.servers["pd-2"] = Server(rig, "pd-2", 8482, relay, store)
            until(lambda: rig.sh("pd list", PD_URL=second.url, PD_TOKEN=self.token), 60)

    def kill_if_due(self, name: str, call: ApiCall) -> bool:
        if self.killed or not self.kill_after or not self.kill_after(call):
            return False
        # A page that is being sent when its server dies is a different scenario.
        until(lambda: only(list(filter(is_page, self.slack.calls))))
        time.sleep(0.5)
        self.killed = self.servers.pop(name)
        self.killed.process.kill()
        return True

    def expect_kill(self) -> None:
        """Waits for the kill, so that no later request goes to the dying server."""
        self.eventually(
            "the server that does the chat work is killed",
            lambda: self.killed and self.killed.process.poll(),
            lambda status: status == -signal.SIGKILL,
        )

    def next_url(self) -> str:
        """Takes the running servers in turn, like a load balancer."""
        servers = list(self.servers.values())
        return servers[next(self.turns) % len(servers)].url

    def pd(self, command: str) -> str:
        """Runs the CLI as Ann."""
        return self.rig.sh(f"pd {command}", PD_URL=self.next_url(), PD_TOKEN=self.token)

    def send(self, request: SignedRequest) -> str:
        return self.slack.send(self.next_url(), request)

    def incident(self) -> Json:
        return json.loads(self.pd("api GET /incidents/1"))["incident"]

    def notes(self, text: str) -> list[str]:
        """Returns the author of each note that contains the text."""
        notes = json.loads(self.pd("api GET /incidents/1/notes"))["notes"]
        return [note["user"]["summary"] for note in notes if text in note["content"]]

    def post(self) -> Json:
        return only(self.slack.posts(self.slack.ops))

    def summary(self) -> Json:
        return only(self.slack.pinned(self.channel))

    def eventually(self, name: str, look: Callable[[], Any], holds: Callable[[Any], Any] = bool, seconds: int = 30) -> Any:
        def check() -> Any:
            found = look()
            assert holds(found), f"unexpected: {found}"
            return found

        return self.rig.call(name, lambda: until(check, seconds))

    def expect_reply(self, name: str, request: SignedRequest, *texts: str) -> None:
        self.rig.call(name, lambda: self.send(request), contains(*texts))

    def expect_command(self, member: str, channel: str, text: str, *texts: str) -> None:
        self.expect_reply(f"/pd {text}, by {member}", self.slack.command(member, channel, text), *texts)

    def set_up(self) -> None:
        rig, slack = self.rig, self.slack
        rig.call(
            "the manifest points at the server",
            lambda: self.manifest["features"]["slash_commands"][0]["url"],
            lambda url: url == f"{PUBLIC_URL}/answers/slack",
        )
        rig.call(
            "Socket Mode needs the same scopes",
            lambda: json.loads(rig.sh("pd setup slack --socket-mode"))["oauth_config"],
            lambda config: config == self.manifest["oauth_config"],
        )
        self.pd("user contact add me slack")
        self.pd("user rule add me slack")
        self.eventually(
            "the topic shows who is on call",
            lambda: slack.topic(slack.ops),
            lambda topic: topic == "On call: Ann (primary) | Be kind",
        )

    def page(self) -> None:
        rig = self.rig
        # The server that runs this command may be killed before it responds.
        self.pd(f"trigger '{TITLE}' --service shop --source web-1 || true")
        self.eventually("the page is a direct message", self.pages, lambda pages: "Acknowledge" in buttons(only(pages)))
        self.eventually(
            "the team channel has one post with buttons",
            lambda: set(buttons(self.post())),
            lambda labels: {"Acknowledge", "Escalate", "Resolve", "Incident channel"} <= labels,
        )
        if self.kill_after is is_team_post:
            self.expect_kill()
        rig.call("the post shows the title as typed", lambda: visible_text(self.post()), contains(TITLE))
        rig.call(
            "the post's link shows the incident, but cannot act on it",
            lambda: self.browse(buttons(self.post())["Open"]["url"]),
            lambda html: "checkout is down" in html and "<form" not in html,
        )

    def browse(self, link: str) -> str:
        assert link.startswith(f"{PUBLIC_URL}/"), link
        with urlopen(self.next_url() + link.removeprefix(PUBLIC_URL), timeout=30) as response:
            return response.read().decode()

    def pages(self) -> list[Json]:
        return [message for message in self.slack.direct_messages("ann") if "#1" in visible_text(message)]

    def acknowledge(self) -> None:
        rig, slack = self.rig, self.slack
        post = self.post()
        self.expect_reply("an observer's press is denied", slack.press("olga", slack.ops, post, "Acknowledge"), "Nothing was done")
        self.expect_reply("a press without an account is denied", slack.press("sam", slack.ops, post, "Resolve"), "no pd account")
        rig.call("denied presses change nothing", lambda: self.incident()["status"], lambda status: status == "triggered")
        # Ann was paged, but Bob presses.
        self.expect_reply("a responder's press", slack.press("bob", slack.ops, post, "Acknowledge"), "acknowledged by you")
        rig.call(
            "the press acknowledges as the presser",
            lambda: [entry["acknowledger"]["summary"] for entry in self.incident()["acknowledgements"]],
            lambda names: names == ["Bob"],
        )
        self.eventually(
            "the post shows the acknowledgment",
            lambda: visible_text(self.post()),
            contains("acknowledged", "Bob"),
            FAILOVER_SECONDS,
        )
        rig.call("the post no longer offers Acknowledge", lambda: buttons(self.post()), lambda found: "Acknowledge" not in found)

    def run_commands(self) -> None:
        rig, slack = self.rig, self.slack
        self.expect_command("olga", slack.ops, "oncall", "Level 1: Ann (primary)")
        self.expect_command("bob", slack.ops, "list", f"#1 {TITLE}", "acknowledged", "shop")
        self.expect_command("olga", slack.ops, "resolve 1", "Nothing was done")
        # With two servers, the retry goes to the other one.
        self.note_request = slack.command("bob", slack.ops, f"note 1 {NOTE}")
        self.expect_reply("/pd note", self.note_request, "Note added")
        self.expect_reply("the same request again", self.note_request, "Note added")
        rig.call("the retried request acts once", lambda: self.notes(NOTE), lambda authors: authors == ["Bob"])
        self.expect_command("bob", slack.ops, f"update 1 {FIRST_UPDATE}", "Status update added")
        self.eventually("the update is a reply in the post's thread", lambda: self.thread_replies(FIRST_UPDATE), only)

    def thread_replies(self, text: str) -> list[Json]:
        return [reply for reply in self.slack.thread(self.slack.ops, self.post()) if text in visible_text(reply)]

    def open_channel(self) -> None:
        rig, slack = self.rig, self.slack
        self.pd("lead 1 bob")
        self.pd(f"bridge 1 {BRIDGE}")
        rig.call("there is no channel below the priority", lambda: slack.channels("inc-"), lambda found: not found)
        # The server that runs this command may be killed before it responds.
        self.pd("priority P1 1 || true")
        self.channel = until(lambda: only(slack.channels("inc-1-checkout-is-down")))["id"]
        if self.kill_after in (is_channel_creation, is_summary):
            self.expect_kill()
        self.eventually(
            "the pinned summary has the lead, bridge and latest update",
            lambda: visible_text(self.summary()),
            contains(TITLE, "P1", "Lead: Bob", f"Bridge: {BRIDGE}", f"Update: {FIRST_UPDATE}"),
            FAILOVER_SECONDS,
        )
        self.eventually("the channel's topic has them", lambda: slack.topic(self.channel), contains("Bob", BRIDGE, FIRST_UPDATE))
        self.pd("responder add 1 cleo")
        self.eventually(
            "responders are invited, and bystanders are not",
            lambda: slack.members(self.channel),
            lambda members: {"bob", "cleo"} <= members and not {"olga", "sam"} & members,
        )
        # Commands in the incident's channel need no incident number.
        self.expect_command("bob", self.channel, f"update {LATEST_UPDATE}", "Status update added")
        self.eventually("the summary follows the update", lambda: visible_text(self.summary()), contains(LATEST_UPDATE))
        self.eventually("the thread follows the update", lambda: self.thread_replies(LATEST_UPDATE), only)
        self.expect_reply("a late retry of /pd note", self.note_request, "Note added")
        rig.call("the late retry adds no note", lambda: self.notes(NOTE), only)

    def save_message(self) -> None:
        slack = self.slack
        message = slack.api("cleo", "chat.postMessage", channel=self.channel, text=FINDING)["message"]
        callback_id = only(self.manifest["features"]["shortcuts"])["callback_id"]
        self.expect_reply("the message shortcut", slack.shortcut("bob", self.channel, message, callback_id), "Added the message")
        self.expect_reply("the shortcut again", slack.shortcut("cleo", self.channel, message, callback_id), "already")
        self.rig.call("the message is on the timeline once", lambda: self.notes(FINDING), lambda authors: authors == ["Bob"])

    def hand_over(self) -> None:
        slack = self.slack
        self.expect_command("bob", slack.ops, "override create primary --user me --for 4h", "Bob is on call in primary")
        self.eventually(
            "the topic follows the override",
            lambda: slack.topic(slack.ops),
            lambda topic: topic == "On call: Bob (primary) | Be kind",
        )
        self.expect_command("ann", slack.ops, "oncall", "Level 1: Bob (primary)")

    def resolve(self) -> None:
        rig, slack = self.rig, self.slack
        self.expect_command("bob", self.channel, "resolve -m rolled back 2.4.1", "resolved")
        rig.call("the incident is resolved", lambda: self.incident()["status"], lambda status: status == "resolved")
        self.eventually("the post shows the resolution", lambda: visible_text(self.post()), contains("resolved"))
        rig.call("the resolved post only links", lambda: set(buttons(self.post())), lambda labels: labels == {"Open"})
        self.eventually("the channel is archived", lambda: only(slack.channels("inc-"))["is_archived"])
        rig.call("the summary shows the resolution", lambda: visible_text(self.summary()), contains("resolved by Bob"))
        rig.call(
            "the postmortem has the saved message",
            lambda: self.pd("postmortem 1"),
            contains("Cleo wrote in Slack", FINDING, NOTE, LATEST_UPDATE, "rolled back 2.4.1"),
        )

    def audit(self) -> None:
        rig, slack = self.rig, self.slack
        # Leave time for a late duplicate.
        time.sleep(3)
        rig.call("there is exactly one incident channel", lambda: slack.channels("inc-"), only)
        rig.call("there is exactly one summary", lambda: slack.posts(self.channel), only)
        rig.call("there is exactly one team post", lambda: slack.posts(slack.ops), only)
        for update in [FIRST_UPDATE, LATEST_UPDATE]:
            rig.call(f"the thread has `{update}` once", lambda update=update: self.thread_replies(update), only)
        rig.call(
            "Ann was paged exactly once",
            lambda: [call for call in slack.calls if is_page(call)],
            only,
        )
        # The name is taken when the survivor repeats the call whose response was lost.
        expected = {"name_taken"} if self.kill_after else set()
        errors = {call.response.get("error") for call in slack.calls if not call.response["ok"]}
        rig.call("the emulator accepts every call with the manifest's scopes", lambda: errors - expected, is_empty)

        messages = slack.sent_messages()
        rig.call("slack_sdk accepts every block", lambda: [sent for sent in messages if not has_valid_blocks(sent)], is_empty)
        topics = [call.arguments for call in slack.calls if call.method == "conversations.setTopic"]
        rig.call("the title mentions nobody and links nowhere", lambda: list(filter(has_injection, messages + topics)), is_empty)
        rig.call("shared messages have no personal link", self.personal_links_in_channels, is_empty)

    def personal_links_in_channels(self) -> list[str]:
        """Returns the unexpected links in shared messages, and the token from Ann's page if it appears there."""
        page = only([call.arguments for call in self.slack.calls if is_page(call)])
        token = buttons(page)["Acknowledge"]["value"]
        shared = [call.arguments for call in self.slack.calls if call.arguments.get("channel") in (self.slack.ops, self.channel)]
        links = {part["url"] for part in objects(shared) if "url" in part}
        assert links, "the shared messages have no links"
        found = [link for link in links if link != BRIDGE and not link.startswith(SHARED_LINKS)]
        return [*found, token] if token in json.dumps(shared) else found


def only(items: list[Any]) -> Any:
    assert len(items) == 1, f"expected one, found {len(items)}: {items}"
    return items[0]


def is_empty(items: Any) -> bool:
    return not items


def contains(*texts: str) -> Callable[[str], bool]:
    return lambda found: all(text in found for text in texts)


def is_page(call: ApiCall) -> bool:
    is_direct = call.method == "chat.postMessage" and call.arguments["channel"].startswith("D")
    return is_direct and "Acknowledge" in buttons(call.arguments)


def is_channel_creation(call: ApiCall) -> bool:
    return call.method == "conversations.create"


def is_summary(call: ApiCall) -> bool:
    return call.method == "chat.postMessage" and "pd_summary" in json.dumps(call.arguments)


def is_team_post(call: ApiCall) -> bool:
    return call.method == "chat.postMessage" and "pd_post_" in json.dumps(call.arguments)


def has_injection(message: Json) -> bool:
    parts = list(objects(message))
    is_in_markup = "<!channel" in parsed_text(message) or "<http://x" in parsed_text(message)
    return is_in_markup or any(part.get("type") == "broadcast" or part.get("url", "").startswith("http://x") for part in parts)


def one_server(rig: Rig) -> None:
    Scenario(rig).run()


def killed_after_channel(rig: Rig) -> None:
    Scenario(rig, is_channel_creation).run()


def killed_after_summary(rig: Rig) -> None:
    Scenario(rig, is_summary).run()


def killed_after_post(rig: Rig) -> None:
    Scenario(rig, is_team_post).run()
