"""Encodes readings in the payload formats of an agent, and publishes them by MQTT."""

import json
import socket
import struct
import time
from collections.abc import Iterable
from typing import Any, NamedTuple

from cases import PATIENCE_SECONDS
from data import GAUGES, TYPES, Reference

FIELDS = ["serial", *GAUGES, "remark"]

# By column type: the type in a .proto file, Sparkplug's number for it, and the field of a metric that has such a value.
PROTO_TYPES = {"BIGINT": ("int64", 4, 11), "DOUBLE": ("double", 10, 13), "STRING": ("string", 12, 15)}


class Message(NamedTuple):
    topic: str
    payload: bytes


def mapping(form: str) -> dict[str, Any]:
    """Returns the agent's settings for the messages of a format."""
    settings: dict[str, Any] = {"topic": "machine/{device}", "format": form, "stream": "machine"}
    paths = {name: f"$.{name}" for name in FIELDS}
    match form:
        case "json":
            paths |= {name: f"$.gauges.{name}" for name in GAUGES}
        case "csv":
            paths = {name: f"$[{i}]" for i, name in enumerate(FIELDS, 1)}
            settings |= {"separator": "|", "time": {"from": "$[0]"}}
        case "protobuf":
            fields = [f"optional {PROTO_TYPES[TYPES[name]][0]} {name} = {i};" for i, name in enumerate(FIELDS, 2)]
            schema = f'syntax = "proto3"; message Reading {{ int64 time = 1; {" ".join(fields)} }}'
            settings |= {"schema_text": schema, "time": {"from": "$.time"}}
        case "sparkplug":
            settings["topic"] = "spBv1.0/machine/+/{device}"

    columns = [{"name": name, "from": path, "type": TYPES[name]} for name, path in paths.items()]
    return settings | {"columns": [{"name": "device", "from": "{device}"}, *columns]}


def generate(reference: Reference, form: str, count: int, devices: int) -> list[Message]:
    """Returns a message for each of the first readings, with timestamps of the last five seconds."""
    rows = reference.rows(f"SELECT {', '.join(FIELDS)} FROM machine WHERE serial < {count} ORDER BY serial")
    now = time.time_ns() // 10**6
    messages = []
    for i, row in enumerate(rows):
        turn, device = divmod(i, devices)
        millis = now - 5000 * (count - i) // count
        topic = f"machine/unit-{device}"
        match form:
            case "json":
                reading = {"time": millis, "serial": row[0], "gauges": dict(zip(GAUGES, row[1:])), "remark": row[-1]}
                payload = json.dumps(reading).encode()
            case "csv":
                payload = "|".join("" if value is None else str(value) for value in (millis, *row)).encode()
            case "protobuf":
                payload = protobuf(enumerate((millis, *row), 1))
            case "sparkplug":
                topic = f"spBv1.0/machine/{'NDATA' if turn else 'NBIRTH'}/unit-{device}"
                payload = sparkplug(row, millis, turn)
        messages.append(Message(topic, payload))
    return messages


def sparkplug(row: tuple[Any, ...], millis: int, turn: int) -> bytes:
    """A device's first message is its birth, which declares the aliases that later ones use."""
    metrics = []
    for alias, (name, value) in enumerate(zip(FIELDS, row), 1):
        _, datatype, field = PROTO_TYPES[TYPES[name]]
        if turn == 0:
            metrics.append([(1, name), (2, alias), (4, datatype), (7, value is None), (field, value)])
        elif value is not None:
            metrics.append([(2, alias), (field, value)])
    return protobuf([(1, millis), *((2, protobuf(metric)) for metric in metrics), (3, turn % 256)])


def protobuf(fields: Iterable[tuple[int, object]]) -> bytes:
    """Encodes pairs of a field number and a value, and leaves out None."""
    out = b""
    for number, value in fields:
        match value:
            case int():
                out += varint(8 * number) + varint(value)
            case float():
                out += varint(8 * number + 1) + struct.pack("<d", value)
            case str() | bytes():
                out += varint(8 * number + 2) + sized(value.encode() if isinstance(value, str) else value)
    return out


def varint(n: int) -> bytes:
    out = bytearray()
    while n >= 0x80:
        n, low = divmod(n, 0x80)
        out.append(0x80 + low)
    return bytes([*out, n])


def sized(body: bytes) -> bytes:
    return varint(len(body)) + body


def publish(port: int, messages: list[Message]) -> None:
    """Publishes with QoS 1. mosquitto_pub would need a process for each binary payload."""
    packets = [b"\x10" + sized(b"\x00\x04MQTT\x04\x02\x00\x00\x00\x05bench")]  # CONNECT, with a clean session
    for i, (topic, payload) in enumerate(messages):
        header = len(topic).to_bytes(2) + topic.encode() + (1 + i % 0xFFFF).to_bytes(2)
        packets.append(b"\x32" + sized(header + payload))

    with socket.create_connection(("127.0.0.1", port), PATIENCE_SECONDS) as broker, broker.makefile("rb") as answers:
        broker.sendall(b"".join(packets))
        answers.read(4 * len(packets))  # CONNACK and PUBACK have four bytes each
