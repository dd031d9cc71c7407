"""Runs a Kafka broker on loopback, from the jars in $KAFKA_LIB. Linux only."""

import os
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import engines

# The broker of the tests is tuned to start quickly. This one has Kafka's defaults and the optimizing compiler.
SETTINGS = """
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:{controller}
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}
log.dirs={folder}/data
offsets.topic.replication.factor=1
"""
CLUSTER_ID = "bmV4bWFyay1iZW5jaG1hcg"  # any 16 bytes in base64


class Broker(NamedTuple):
    address: str
    pid: int


def accepts(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def running_broker(folder: Path) -> Iterator[Broker]:
    port, controller = engines.two_ports(skip=2)
    folder.mkdir()
    settings = folder / "server.properties"
    settings.write_text(SETTINGS.format(port=port, controller=controller, folder=folder))

    java = ["java", "-Xms512m", "-Xmx512m", *engines.STEADY_JVM, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]
    java += ["-cp", f"{os.environ['KAFKA_LIB']}/*"]
    formatting = [*java, "kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", str(settings)]
    subprocess.run(formatting, check=True, stdout=subprocess.DEVNULL)

    log = folder / "broker.log"
    with log.open("w") as output:
        process = subprocess.Popen([*java, "kafka.Kafka", settings], stdout=output, stderr=output)
    try:
        engines.wait_for("Kafka", lambda: process.poll() is not None or accepts(port))
        if process.poll() is not None:
            raise engines.Failed(f"Kafka has ended: {log.read_text()[-2000:]}")
        yield Broker(f"127.0.0.1:{port}", process.pid)
    finally:
        process.kill()
        process.wait()
