"""A mail server that accepts and keeps every email."""

import socketserver
import threading

from rig import Rig, until


class Sink(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", port), SinkHandler)
        self.mails: list[str] = []

    def wait_for(self, text: str) -> None:
        def look() -> None:
            assert any(text in mail for mail in self.mails), f"no email contains {text!r}"

        until(look)


class SinkHandler(socketserver.StreamRequestHandler):
    server: Sink

    def handle(self) -> None:
        self.wfile.write(b"220 sink\r\n")
        for line in self.rfile:
            if line.startswith(b"QUIT"):
                self.wfile.write(b"221 bye\r\n")
                return
            if line.startswith(b"DATA"):
                self.wfile.write(b"354 go on\r\n")
                self.server.mails.append(self.read_mail())
            self.wfile.write(b"250 ok\r\n")

    def read_mail(self) -> str:
        lines = []
        for line in self.rfile:
            if line == b".\r\n":
                break
            lines.append(line.decode(errors="replace"))
        return "".join(lines)


def start_relay(rig: Rig) -> None:
    """Accepts the rig's pages. Without a working channel, incidents escalate on their own and the server is not ready."""
    sink = rig.enter_context(Sink(25))
    threading.Thread(target=sink.serve_forever, daemon=True).start()
    rig.callback(sink.shutdown)
