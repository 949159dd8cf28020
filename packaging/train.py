"""Runs a typical workload on an instrumented binary, which records the profile for profile-guided optimization.

    packaging/train.py PROGRAM

The server and the webhook receiver listen on loopback, and all data is in a temporary directory. The workload is written
separately from the benchmarks, so that the optimizer is not tuned to their exact requests.
"""

import asyncio
import json
import os
import re
import socket
import sys
import tempfile
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path

TIMEOUT_SECONDS = 600
EVENTS_PER_PHASE = 10_000
CONNECTIONS = 64
WEBHOOK_KEY = "a" * 32
ESCALATING_KEY = "b" * 32


def configuration(receiver_port: int) -> dict[str, object]:
    """One service pages a webhook. The other pages users who cannot be reached, so its incidents escalate."""

    def user(name: str, method: dict[str, str]) -> dict[str, object]:
        return {
            "email": f"{name}@example.org",
            "name": name,
            "contact_methods": [{"label": "pager", **method}],
            "notification_rules": [{"urgency": "high", "contact_method": "pager"}],
        }

    def policy(name: str, users: list[str]) -> dict[str, object]:
        return {"name": name, "levels": [{"delay": "1h", "targets": [{"user": f"{user}@example.org"}]} for user in users]}

    def service(name: str, key: str) -> dict[str, object]:
        return {"name": name, "escalation_policy": name, "integrations": [{"name": "events", "key": key}]}

    return {
        "users": [
            user("ann", {"type": "webhook", "address": f"http://127.0.0.1:{receiver_port}/ann"}),
            user("bob", {"type": "console", "address": "console"}),
        ],
        "escalation_policies": [policy("database", ["ann"]), policy("batch", ["bob", "bob"])],
        "services": [service("database", WEBHOOK_KEY), service("batch", ESCALATING_KEY)],
    }


async def read_message(reader: asyncio.StreamReader) -> bytes:
    """Reads an HTTP request or response, and returns its head."""
    head = await reader.readuntil(b"\r\n\r\n")
    length = re.search(rb"content-length: (\d+)", head, re.IGNORECASE)
    await reader.readexactly(int(length[1]) if length else 0)
    return head


class Receiver:
    def __init__(self) -> None:
        self.received = 0

    async def handle(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while True:
                await read_message(reader)
                self.received += 1
                writer.write(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")
        except (asyncio.IncompleteReadError, ConnectionError):
            writer.close()

    async def wait_for(self, count: int) -> None:
        while self.received < count:
            await asyncio.sleep(0.1)


class Server:
    def __init__(self, program: str, home: Path) -> None:
        self.program = program
        self.environment = {"HOME": str(home), "PATH": os.environ["PATH"]}
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.port: int = probe.getsockname()[1]
        self.config = home / "pd.toml"
        self.config.write_text(
            f'listen = "127.0.0.1:{self.port}"\ndata = {json.dumps(str(home / "data"))}\n'
            '[deliver]\nproxy = "none"\n[deliver.webhook]\nallow = ["127.0.0.1/32"]\n'
        )

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        process = await asyncio.create_subprocess_exec(
            self.program, "serve", "--config", self.config, env=self.environment, stdout=asyncio.subprocess.DEVNULL
        )
        try:
            while await self.try_command("status"):
                if process.returncode is not None:
                    raise RuntimeError(f"the server exited with code {process.returncode}")
                await asyncio.sleep(0.2)
            yield
        finally:
            if process.returncode is None:
                # The profile is written only on a clean exit.
                process.terminate()
                await process.wait()

    async def try_command(self, *arguments: str, stdin: bytes = b"") -> str | None:
        """Runs a client command, and returns its output if it fails. Only the server records a profile."""
        process = await asyncio.create_subprocess_exec(
            self.program,
            *arguments,
            env={**self.environment, "LLVM_PROFILE_FILE": os.devnull},
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
        )
        output, _ = await process.communicate(stdin)
        return f"exit code {process.returncode}: {output.decode()}" if process.returncode else None

    async def command(self, *arguments: str, stdin: bytes = b"") -> None:
        if failure := await self.try_command(*arguments, stdin=stdin):
            raise RuntimeError(f"pd {arguments[0]} failed with {failure}")

    async def trigger(self, routing_key: str, dedup_key: Callable[[int], str], count: int, connections: int) -> int:
        """Sends triggers, and returns how many were accepted."""
        numbers = iter(range(count))

        async def client() -> int:
            reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
            accepted = 0
            for number in numbers:
                payload = {"summary": f"disk full on db-{number}", "source": f"db-{number}", "severity": "critical"}
                event = {"routing_key": routing_key, "event_action": "trigger", "dedup_key": dedup_key(number)}
                body = json.dumps({**event, "payload": {**payload, "custom_details": {"free": "1 GB"}}})
                head = f"POST /v2/enqueue HTTP/1.1\r\nhost: 127.0.0.1:{self.port}\r\ncontent-type: application/json\r\n"
                writer.write(f"{head}content-length: {len(body)}\r\n\r\n{body}".encode())
                accepted += (await read_message(reader)).startswith(b"HTTP/1.1 202")
            writer.close()
            return accepted

        accepted = sum(await asyncio.gather(*(client() for _ in range(connections))))
        if accepted < count / 2:
            raise RuntimeError(f"only {accepted} of {count} events were accepted")
        return accepted


async def train(program: str, home: Path) -> None:
    receiver = Receiver()
    listener = await asyncio.start_server(receiver.handle, "127.0.0.1", 0, backlog=1024)
    server = Server(program, home)
    async with server.running():
        applied = configuration(listener.sockets[0].getsockname()[1])
        await server.command("apply", "--yes", "-f", "-", stdin=json.dumps(applied).encode())
        pages = await server.trigger(WEBHOOK_KEY, lambda number: f"single-{number}", 1_000, connections=1)
        pages += await server.trigger(WEBHOOK_KEY, lambda number: f"burst-{number}", EVENTS_PER_PHASE, CONNECTIONS)
        await receiver.wait_for(pages)
        await server.trigger(WEBHOOK_KEY, lambda _: "repeated", 3 * EVENTS_PER_PHASE, CONNECTIONS)
        await server.trigger(ESCALATING_KEY, lambda number: f"job-{number}", 3 * EVENTS_PER_PHASE, CONNECTIONS)
        for arguments in (["list"], ["show", "1"], ["ack", "2"], ["resolve", "3"]):
            await server.command(*arguments)
    # A restart covers loading the state.
    async with server.running():
        await server.command("list")
    listener.close()


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as home:
        asyncio.run(asyncio.wait_for(train(sys.argv[1], Path(home)), TIMEOUT_SECONDS))


if __name__ == "__main__":
    main()
