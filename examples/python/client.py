# /// script
# requires-python = ">=3.15"
# dependencies = ["aioquic>=1.12", "cryptography>=51", "msgpack>=1.2"]
# ///
"""A client of a Flotilla cluster, based only on the book's "Wire protocol" page.

`Connection` makes calls to a director or a worker, `Registry` tracks the workers, and `put` and `get` use the metadata. It does
not reconnect: a production client would fail over to another director, or to another worker after GOING_AWAY.
"""

import argparse
import asyncio
import contextlib
import functools
import itertools
import random
import struct
from pathlib import Path

import msgpack
from aioquic.asyncio import QuicConnectionProtocol, connect
from aioquic.quic.configuration import QuicConfiguration
from aioquic.quic.events import HandshakeCompleted
from cryptography import x509

HELLO = 0x01
REQUEST, REPLY, ERROR = 0x10, 0x11, 0x12
OPEN, MESSAGE, END = 0x20, 0x21, 0x22
NAMED, HEADERS = 0x01, 0x02  # Flags.
CONTROL_LANE, DATA_LANE, CALL = b"\x01\x00", b"\x02\x01", b"\x03\x01"  # Kind and traffic class of a stream.
PUT, RANGE, REFUSED = 0, 2, 8  # Metadata commands, and the reply to a rejected one.
LANE_FRAME_BYTES_MAX = 65_536
UNAUTHENTICATED, CANCELLED = 3, 6  # Close codes.


class RpcError(Exception):
    """A call that failed. `reason` is a name from the book's "Errors" page."""

    def __init__(self, reason, message, maybe_executed=False):
        super().__init__(f"{reason}: {message}")
        self.reason, self.maybe_executed = reason, maybe_executed


class Credentials:
    """The client's certificate, and the sessions that it can resume."""

    def __init__(self, directory, name):
        self.authority, self.certificate, self.key = (directory / file for file in ("ca.crt", f"{name}.crt", f"{name}.key"))
        self.identity = identity_in(x509.load_pem_x509_certificate(self.certificate.read_bytes()))
        self.tickets, self.peers = {}, {}  # By node address: the last session ticket, and the certificate's identity.


class Connection(QuicConnectionProtocol):
    """A connection to one node, with unary calls on a lane and other calls on dedicated streams."""

    def __init__(self, credentials, address, quic, stream_handler):
        super().__init__(quic, lambda reader, _: self._start(self._read_reply(reader)))
        self.is_resumed = False
        self._credentials, self._address = credentials, address
        self._call_ids, self._calls, self._tasks = itertools.count(1), {}, set()

    @classmethod
    @contextlib.asynccontextmanager
    async def open(cls, credentials, address, role, id=None):
        """Connects to the node with this role, and if given this id, at `address`, a pair of host and port."""
        configuration = QuicConfiguration(alpn_protocols=["flotilla/1"], server_name=f"{role}.flotilla.internal")
        configuration.load_verify_locations(str(credentials.authority))
        configuration.load_cert_chain(credentials.certificate, credentials.key)
        configuration.session_ticket = credentials.tickets.get(address)
        async with connect(
            *address,
            configuration=configuration,
            create_protocol=functools.partial(cls, credentials, address),
            session_ticket_handler=functools.partial(credentials.tickets.__setitem__, address),
        ) as connection:
            await connection._exchange_hello(role, id)
            yield connection

    async def call(self, method, message, timeout_ms=5_000):
        """Calls a unary method and returns its reply."""
        call_id = next(self._call_ids)
        request = frame(REQUEST, NAMED, call_id, head(method, timeout_ms) + msgpack.packb(message))
        if len(request) > LANE_FRAME_BYTES_MAX:
            return [reply async for reply in self.stream(method, message, timeout_ms)][0]
        self._calls[call_id] = asyncio.get_running_loop().create_future()
        self._lane.write(request)
        await self._lane.drain()  # Raises a ConnectionError if the connection has ended.
        return await self._calls[call_id]

    async def stream(self, method, message, timeout_ms=0):
        """Calls a method and yields each message of its reply."""
        reader, writer = await self.create_stream()
        call_id = next(self._call_ids)
        writer.write(CALL + frame(OPEN, NAMED, call_id, head(method, timeout_ms)))
        writer.write(frame(MESSAGE, 0, call_id, msgpack.packb(message)))
        writer.write_eof()
        kind = None
        try:
            while kind != END:
                kind, _, _, body = await read_frame(reader)
                if kind == MESSAGE:
                    yield unpack(body)
                elif kind == ERROR:
                    raise error_in(body)
        finally:
            if kind not in (END, ERROR):  # The caller has left its loop.
                self._quic.stop_stream(writer.get_extra_info("stream_id"), CANCELLED)
                self.transmit()

    def quic_event_received(self, event):
        if isinstance(event, HandshakeCompleted):
            self.is_resumed = event.session_resumed
            if not event.session_resumed:  # A resumed session has no certificate, so the client has to remember it.
                self._credentials.peers[self._address] = identity_in(event.peer_certificates[0])
        super().quic_event_received(event)

    async def _exchange_hello(self, peer_role, peer_id):
        role, id = self._credentials.identity
        hello = {"versions": [1], "features": [], "id": id, "role": role, "messageBytesMax": 4_194_304}
        reader, self._control = await self.create_stream()  # asyncio closes a stream whose writer is garbage-collected.
        self._control.write(CONTROL_LANE + frame(HELLO, 0, 0, msgpack.packb(hello)))
        ack = unpack((await read_frame(reader))[3])
        known = self._credentials.peers[self._address]
        if not certifies(known, ack["role"], ack["id"]) or ack["role"] != peer_role or peer_id not in (None, ack["id"]):
            self.close(UNAUTHENTICATED)
            raise ConnectionError(f"this is {ack['role']} {ack['id']}, not {peer_role} {peer_id or ''}")
        reader, self._lane = await self.create_stream()
        self._lane.write(DATA_LANE)
        self._start(self._read_lane(reader))

    def _start(self, work):
        task = asyncio.create_task(work)
        self._tasks.add(task)  # asyncio holds only weak references to tasks.
        task.add_done_callback(self._tasks.discard)

    async def _read_lane(self, reader):
        try:
            while True:
                self._answer(*await read_frame(reader))
        except (ConnectionError, asyncio.IncompleteReadError):
            for answer in self._calls.values():
                if not answer.done():
                    answer.set_exception(RpcError("CONNECTION_LOST", "the connection has ended", maybe_executed=True))

    async def _read_reply(self, reader):
        """A reply that is too large for the lane arrives on a dedicated stream, after a 2-byte header."""
        await reader.readexactly(2)
        self._answer(*await read_frame(reader))

    def _answer(self, kind, flags, call_id, body):
        answer = self._calls.pop(call_id, None)
        if answer is None or answer.done():  # The caller has given up.
            return
        if kind == ERROR:
            answer.set_exception(error_in(body))
        elif kind == REPLY:
            start = 4 + int.from_bytes(body[2:4], "big") if flags & HEADERS else 2  # After the load and any headers.
            answer.set_result(unpack(body[start:]))


class Registry:
    """The workers of the cluster, as a director reports them."""

    def __init__(self, director):
        self._messages = director.stream("flotilla.registry.watch", {})
        self.workers, self._snapshot, self._suspected, self._failed = {}, [], [], []

    async def load(self):
        """Reads the current state. A long-running program then calls `update` in a loop."""
        while await self.update() != "liveness":
            pass

    async def update(self):
        """Waits for the next message, and returns its type."""
        message = await anext(self._messages)
        if message["type"] == "snapshot":
            self._snapshot += message["workers"]
            if not message["more"]:
                self.workers, self._snapshot = {worker["id"]: worker for worker in self._snapshot}, []
        elif message["type"] == "changes":
            for change in message["changes"]:
                if change["type"] == "put":
                    self.workers[change["worker"]["id"]] = change["worker"]
                elif self.workers.get(change["id"], {}).get("instance") == change["instance"]:
                    del self.workers[change["id"]]
        elif message["type"] == "liveness":
            self._suspected, self._failed = message["suspected"], message["failed"]
        return message["type"]

    def select(self, method):
        """Returns a worker that serves the method, preferring those that are not suspected."""
        able = [worker for worker in self.workers.values() if worker["state"] == "active" and worker["id"] not in self._failed]
        able = [worker for worker in able if any(served["name"] == method for served in worker["methods"])]
        if not able:
            raise LookupError(f"no worker serves {method}")
        return random.choice([worker for worker in able if worker["id"] not in self._suspected] or able)


async def put(director, key, value):
    """Sets a key of the metadata to some bytes."""
    fields = data(key.encode()) + data(value) + b"\x00\x00"  # No lease; the previous value is not wanted.
    metadata_answer(await director.call("flotilla.metadata.execute", bytes([1, 0, PUT]) + fields))


async def get(director, key):
    """Returns the value of a key of the metadata, or None."""
    one_key = data(key.encode()) + b"\x01" + data(key.encode() + b"\x00")
    fields = one_key + b"\x00\x00\x00"  # No limit; the latest revision; with values.
    answer = metadata_answer(await director.call("flotilla.metadata.range", bytes([0, 1, 0, RANGE]) + fields))
    _, answer = read_uint(answer)  # The number of keys, and a flag that is set if more follow.
    items, answer = read_uint(answer[1:])
    return read_data(read_data(answer)[1])[0] if items else None


def metadata_answer(reply):
    """Returns the fields of the answer in a reply."""
    _, answer = read_uint(reply[1:])  # The version, and the revision.
    if answer[0] == REFUSED:
        reason, message = read_data(answer[1:])
        raise RpcError(reason.decode(), read_data(message)[0].decode())
    return answer[1:]


def identity_in(certificate):
    """Returns role and id from the name `flotilla://ROLE/ID` in a certificate."""
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    for name in names.get_values_for_type(x509.UniformResourceIdentifier):
        if name.startswith("flotilla://"):
            return tuple(name.removeprefix("flotilla://").split("/"))
    raise ValueError("the certificate belongs to no node or client of Flotilla")


def certifies(identity, role, id):
    """Workers may share a certificate: that of worker `thumbs` is valid for `thumbs-1` too."""
    return identity == (role, id) or (identity[0] == role == "worker" and id.startswith(f"{identity[1]}-"))


def error_in(body):
    fields = unpack(body[3:])  # After the load and the number of the gRPC code.
    return RpcError(fields.get("reason"), fields.get("message"), fields.get("maybeExecuted") is True)


def frame(kind, flags, call_id, body):
    return struct.pack(">IBBI", 6 + len(body), kind, flags, call_id) + body


async def read_frame(reader):
    length, kind, flags, call_id = struct.unpack(">IBBI", await reader.readexactly(10))
    return kind, flags, call_id, await reader.readexactly(length - 6)


def head(method, timeout_ms):
    return struct.pack(">IB", timeout_ms, len(method)) + method.encode()


def unpack(message):
    return msgpack.unpackb(message, strict_map_key=False, ext_hook=lambda *_: None)  # The extension is `undefined`.


def uint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + uint(number >> 7)


def read_uint(content):
    """Returns the number at the beginning, and what follows."""
    size = next(at for at, byte in enumerate(content, 1) if byte < 128)
    return sum((byte & 127) << 7 * at for at, byte in enumerate(content[:size])), content[size:]


def data(content):
    return uint(len(content)) + content


def read_data(content):
    size, rest = read_uint(content)
    return rest[:size], rest[size:]


async def main():
    parser = argparse.ArgumentParser(description="Uses the metadata of a cluster, and calls one of its workers.")
    parser.add_argument("director", nargs="?", default="127.0.0.1:7401", metavar="HOST:PORT")
    parser.add_argument("--certs", type=Path, default="certs", metavar="DIR")
    options = parser.parse_args()
    host, port = options.director.rsplit(":", 1)
    credentials = Credentials(options.certs, "client")

    async with Connection.open(credentials, (host, int(port)), "director") as director:
        registry = Registry(director)
        await registry.load()
        print("workers:", *sorted(registry.workers))
        await put(director, "examples/language", b"Python")
        print("examples/language:", (await get(director, "examples/language")).decode())

    worker = registry.select("greeter.greet")
    address = worker["address"]["host"], worker["address"]["port"]
    for _ in range(2):
        async with Connection.open(credentials, address, "worker", worker["id"]) as connection:
            print("session:", "resumed" if connection.is_resumed else "new")
            print("call:", (await connection.call("greeter.greet", {"name": "Python"}))["greeting"])
            print("stream:", *[number async for number in connection.stream("greeter.countdown", {"from": 5})])


if __name__ == "__main__":
    asyncio.run(main())
