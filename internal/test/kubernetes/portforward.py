"""The kubelet's end of "kubectl port-forward": as much of SPDY/3.1 as that needs."""

import contextlib
import ctypes
import shutil
import socket
import socketserver
import ssl
import struct
import threading
import zlib
from pathlib import Path

from kube import HOST, WORK, spawn

PORT = 10250
CONTROL = 0x80030000
SYN_STREAM, SYN_REPLY, RST_STREAM, PING = (CONTROL + kind for kind in (1, 2, 3, 6))
FIN = 1
networks: dict[str, str] = {}  # the network namespace of each pod, by "NAMESPACE/POD"


def header_dictionary() -> bytes:
    """Returns SPDY's fixed compression dictionary, which kubectl contains. zlib verifies its checksum."""
    program = Path(shutil.which("kubectl") or "kubectl").read_bytes()
    start = program.index(b"\0\0\0\7options\0\0\0\4head")
    return program[start : start + 1423]


def parse_headers(block: bytes) -> dict[str, str]:
    words, at = [], 4
    while at < len(block):
        end = at + 4 + int.from_bytes(block[at : at + 4], "big")
        words.append(block[at + 4 : end].decode())
        at = end
    return dict(zip(words[::2], words[1::2], strict=True))


class Session(socketserver.StreamRequestHandler):
    """One run of kubectl. For each connection, it opens a stream for errors and then one for data."""

    def handle(self) -> None:
        pod = self.rfile.readline().decode().split()[1].removeprefix("/portForward/")
        while self.rfile.readline().strip():
            pass
        with open(f"/run/netns/{networks[pod]}") as network:  # This moves only the session's thread.
            if ctypes.CDLL(None).setns(network.fileno(), 0):
                raise OSError(f"cannot enter the network of {pod}")
        self.wfile.write(
            b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n"
            b"X-Stream-Protocol-Version: portforward.k8s.io\r\n\r\n"
        )
        self.sending = threading.Lock()
        self.inflate, self.deflate = zlib.decompressobj(zdict=header_dictionary()), zlib.compressobj()
        self.errors: dict[str, int] = {}
        self.sockets: dict[int, socket.socket] = {}
        while header := self.rfile.read(8):
            kind, size = struct.unpack("!II", header)
            body = self.rfile.read(size & 0xFFFFFF)
            with contextlib.suppress(OSError):  # The pod may have closed its end.
                self.receive(kind, size >> 24, body)

    def send(self, kind: int, body: bytes, flags: int = 0) -> None:
        """Sends a frame. The kind of a data frame is the number of its stream."""
        with self.sending:
            self.wfile.write(struct.pack("!II", kind, flags << 24 | len(body)) + body)

    def receive(self, kind: int, flags: int, body: bytes) -> None:
        stream = int.from_bytes(body[:4], "big")
        if kind == SYN_STREAM:
            self.send(SYN_REPLY, body[:4] + self.deflate.compress(bytes(4)) + self.deflate.flush(zlib.Z_SYNC_FLUSH))
            self.accept(stream, parse_headers(self.inflate.decompress(body[10:])))
        elif kind == PING:
            self.send(PING, body)
        elif kind == RST_STREAM and stream in self.sockets:
            self.sockets.pop(stream).shutdown(socket.SHUT_RDWR)
        elif kind in self.sockets:
            self.sockets[kind].sendall(body)
            if flags & FIN:
                self.sockets[kind].shutdown(socket.SHUT_WR)

    def accept(self, stream: int, headers: dict[str, str]) -> None:
        if headers["streamtype"] == "error":
            self.errors[headers["requestid"]] = stream
            return
        target = self.sockets[stream] = socket.socket()
        target.connect_ex(("127.0.0.1", int(headers["port"])))  # After a failure, relay cannot read.
        spawn(self.relay, target, stream, self.errors.pop(headers["requestid"]))

    def relay(self, target: socket.socket, stream: int, errors: int) -> None:
        """Copies the pod's answers, and reports a broken connection, at which kubectl exits."""
        try:
            while data := target.recv(1 << 16):
                self.send(stream, data)
        except OSError as error:
            self.send(errors, str(error).encode())
        self.send(stream, b"", FIN)
        self.send(errors, b"", FIN)


def serve() -> None:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(WORK / "apiserver.crt", WORK / "apiserver.key")
    server = socketserver.ThreadingTCPServer((HOST, PORT), Session)
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    server.serve_forever()
