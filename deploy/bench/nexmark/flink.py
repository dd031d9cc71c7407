"""Runs Nexmark queries in a node and in Apache Flink, in turn and on the same events, and checks both against DuckDB.

Flink runs twice: on files, and on the topics of a Kafka broker, whose work is counted too. Prints the CPU microseconds
per event of each. The exit status is 0 only if all results are equal.
"""

import argparse
import csv
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from string import Template
from typing import Any, NamedTuple

import engines
from broker import Broker, running_broker
from check import Reference
from generate import generate
from py4j.java_gateway import (  # type: ignore[import-untyped]
    GatewayParameters,
    JavaGateway,
    JavaObject,
    launch_gateway,
)

HERE = Path(__file__).parent
STREAMS = ("person", "auction", "bid")
UPDATING = {"q04", "q09", "q16", "q19"}  # their results are written as a changelog
# For this top 1, Flink writes each new winner without deleting the previous one. The last row of a key counts.
UPSERT_KEYS = {"q09": "id"}
WARM_UP_EVENTS = 100_000
START_UP_EVENTS = 1000

LOOPBACK = ("rest.address", "rest.bind-address", "jobmanager.bind-host", "taskmanager.bind-host", "taskmanager.host")
SETTINGS = dict.fromkeys(LOOPBACK, "127.0.0.1") | {
    "parallelism.default": "1",
    "pipeline.object-reuse": "true",
    "table.local-time-zone": "UTC",
    "execution.checkpointing.interval": "10s",
}
# Without mini-batches, Flink writes two changelog rows for each bid of these queries. A node merges revisions too.
MINI_BATCHED = {"q16"}
MINI_BATCH_SETTINGS = {
    "table.exec.mini-batch.enabled": "true",
    "table.exec.mini-batch.allow-latency": "2s",
    "table.exec.mini-batch.size": "50000",
    "table.optimizer.agg-phase-strategy": "ONE_PHASE",
}

JAVA_OPTIONS = ["-Xms3g", "-Xmx3g", "-Xmn1500m", *engines.STEADY_JVM]
JAVA_OPTIONS += [f"--add-opens=java.base/java.{name}=ALL-UNNAMED" for name in ("lang", "nio", "time", "util")]


# About a thousand events per request, as the node's agent gets them. Kafka's default of 16 KiB costs the broker more.
PRODUCER_OPTIONS = "'properties.batch.size' = '262144', 'properties.linger.ms' = '1000'"

# For each stream, the options of the table that reads it.
Sources = dict[str, str]


class Cost(NamedTuple):
    """CPU seconds."""

    flink: float
    broker: float

    def beyond(self, start_up: "Cost") -> "Cost":
        return Cost(self.flink - start_up.flink, max(0, self.broker - start_up.broker))


class Inputs(NamedTuple):
    warm_up: Sources
    start_up: Sources
    measured: Sources


def files(data: Path) -> Sources:
    return {stream: f"'connector' = 'filesystem', 'path' = '{data}/flink/{stream}.csv'" for stream in STREAMS}


class Flink:
    """One JVM, in which each query is a job with parallelism 1, state on the heap, checkpoints and a file sink."""

    def __init__(self, gateway: JavaGateway, pid: int, folder: Path, broker: Broker) -> None:
        self.api = gateway.jvm.org.apache.flink.table.api
        self.pid = pid
        self.output = folder / "output"
        self.broker = broker
        self.topics = 0

    def cpu_seconds(self) -> Cost:
        return Cost(engines.jvm_seconds(self.pid), engines.jvm_seconds(self.broker.pid))

    def session(self, more_settings: dict[str, str]) -> JavaObject:
        shutil.rmtree(self.output, ignore_errors=True)
        settings = SETTINGS | {"execution.checkpointing.dir": (self.output / "checkpoints").as_uri()} | more_settings
        session = self.api.TableEnvironment.create(self.api.EnvironmentSettings.inStreamingMode())
        for key, value in settings.items():
            session.getConfig().set(key, value)
        return session

    def publish(self, data: Path) -> tuple[float, Sources]:
        """Sends each line of the files to a new topic of its stream. Returns the broker's CPU seconds and the topics."""
        session = self.session({})
        inserts = session.createStatementSet()
        sources: Sources = {}
        for stream, file in files(data).items():
            self.topics += 1
            topic = f"'connector' = 'kafka', 'topic' = '{stream}{self.topics}'"
            topic += f", 'properties.bootstrap.servers' = '{self.broker.address}'"
            session.executeSql(f"CREATE TABLE {stream}_file (line STRING) WITH ('format' = 'raw', {file})")
            session.executeSql(f"CREATE TABLE {stream} (line STRING) WITH ('format' = 'raw', {topic}, {PRODUCER_OPTIONS})")
            inserts.addInsertSql(f"INSERT INTO {stream} SELECT line FROM {stream}_file")
            sources[stream] = f"{topic}, 'scan.startup.mode' = 'earliest-offset', 'scan.bounded.mode' = 'latest-offset'"

        before = self.cpu_seconds()
        getattr(inserts.execute(), "await")()
        return self.cpu_seconds().beyond(before).broker, sources

    def run(self, query: str, sources: Sources) -> tuple[Cost, list[str]]:
        """Returns the cost of one job, and the columns of its result."""
        session = self.session(MINI_BATCH_SETTINGS if query in MINI_BATCHED else {})
        for statement in Template((HERE / "flink/schema.sql").read_text()).substitute(sources).split(";"):
            session.executeSql(statement)

        table = session.sqlQuery((HERE / f"flink/{query}.sql").read_text())
        sink = self.api.TableDescriptor.forConnector("filesystem").option("path", str(self.output / "rows"))
        sink = sink.format("debezium-json" if query in UPDATING else "csv").build()

        before = self.cpu_seconds()
        getattr(table.executeInsert(sink), "await")()
        return self.cpu_seconds().beyond(before), list(table.getResolvedSchema().getColumnNames())

    def measure(self, query: str, inputs: Inputs, result: Path) -> Cost:
        """Returns the cost of a query beyond that of starting a job, and writes its final rows."""
        start_up = min(self.run(query, inputs.start_up)[0] for _ in range(3))
        cost, columns = self.run(query, inputs.measured)
        if cost.flink <= start_up.flink:
            sys.exit(f"{query}: Flink's start-up hides its work; use more --events, or a quieter machine")
        self.write_result(query, columns, result)
        return cost.beyond(start_up)

    def committed_lines(self) -> Iterator[str]:
        """The output of the last job, in the order in which it was written."""
        parts = sorted((self.output / "rows").glob("part-*"), key=lambda part: int(part.name.rsplit("-", 1)[1]))
        for part in parts:
            with part.open(newline="") as lines:
                yield from lines

    def write_result(self, query: str, columns: list[str], result: Path) -> None:
        """Writes the final rows of the last job as CSV."""
        lines = self.committed_lines()
        rows = final_rows(lines, columns, UPSERT_KEYS.get(query)) if query in UPDATING else list(csv.reader(lines))
        with result.open("w", newline="") as file:
            csv.writer(file).writerows([columns, *rows])


def final_rows(changelog: Iterator[str], columns: list[str], upsert_key: str | None) -> list[list[Any]]:
    changes = map(json.loads, changelog)
    if upsert_key:
        latest = {change["after"][upsert_key]: change["after"] for change in changes}
        return [[row[name] for name in columns] for row in latest.values()]

    counts: Counter[tuple[Any, ...]] = Counter()
    for change in changes:
        row = change["after"] or change["before"]
        counts[tuple(row[name] for name in columns)] += -1 if change["op"] == "d" else 1
    if counts and min(counts.values()) < 0:
        raise engines.Failed("Flink's changelog deletes a row that it has not added")
    return [list(row) for row in counts.elements()]


@contextmanager
def running_flink(folder: Path, broker: Broker) -> Iterator[Flink]:
    options = [*JAVA_OPTIONS, f"-Djava.io.tmpdir={folder}"]
    port, process = launch_gateway(
        classpath=f"{os.environ['FLINK_LIB']}/*:{os.environ['CONNECTOR_LIB']}/*",
        javaopts=options,
        die_on_exit=True,
        redirect_stderr=subprocess.DEVNULL,
        return_proc=True,
    )
    gateway = JavaGateway(gateway_parameters=GatewayParameters(port=port))
    try:
        yield Flink(gateway, process.pid, folder, broker)
    finally:
        gateway.shutdown()  # or Python would report each object that it can no longer release
        process.kill()
        process.wait()


def make_events(data: Path, events: int, seed: int) -> Path:
    """Also writes the CSV files without their header lines, which Flink cannot skip."""
    generate(data, events, seed, start=(int(time.time()) - events // 1000 - 60) // 600 * 600)

    (data / "flink").mkdir(exist_ok=True)
    for stream in STREAMS:
        with (data / f"{stream}.csv").open() as source, (data / f"flink/{stream}.csv").open("w") as copy:
            source.readline()
            shutil.copyfileobj(source, copy)
    return data


def verdict(reference: Reference, query: str, result: Path) -> str:
    _, missing, surplus = reference.compare(query, result)
    return "equal" if missing == surplus == 0 else f"{missing} missing, {surplus} surplus"


def publish_all(flink: Flink, warm_up: Path, start_up: Path, data: Path) -> tuple[float, Inputs]:
    """Returns the CPU seconds in which the broker receives and stores the measured events, and all topics."""
    _, warm_up_topics = flink.publish(warm_up)
    flink.publish(data)  # The broker's code runs once per batch, so it warms up slowly.
    creating, start_up_topics = flink.publish(start_up)
    seconds, topics = flink.publish(data)
    return max(0, seconds - creating), Inputs(warm_up_topics, start_up_topics, topics)


def compare(flink: Flink, folder: Path, args: argparse.Namespace) -> bool:
    """Prints a line per query, and returns whether all results are equal."""
    programs = Path(os.environ.get("BIN", "bin")).resolve()
    warm_up = make_events(folder / "warm-up", WARM_UP_EVENTS, args.seed)
    start_up = make_events(folder / "start-up", START_UP_EVENTS, args.seed)
    data = make_events(folder / "measured", args.events, args.seed)
    receiving, topics = publish_all(flink, warm_up, start_up, data)
    inputs = {"files": Inputs(files(warm_up), files(start_up), files(data)), "kafka": topics}

    reference = Reference(data)
    result = folder / "result.csv"
    ratios: list[tuple[float, float]] = []
    all_equal = True

    print("query\tnode_us\tflink_files_us\tratio\tflink_kafka_us\tbroker_us\tratio\tresults")
    for query in args.queries:
        for source in inputs.values():
            flink.run(query, source.warm_up)

        node_seconds: list[float] = []
        costs: dict[str, list[Cost]] = {name: [] for name in inputs}
        verdicts: list[tuple[str, str]] = []
        for _ in range(args.repeat):
            node_seconds.append(engines.node(programs, HERE / f"queries/{query}.sql", data, result).cpu_seconds)
            verdicts.append(("node", verdict(reference, query, result)))
            for name, source in inputs.items():
                costs[name].append(flink.measure(query, source, result))
                verdicts.append((name, verdict(reference, query, result)))

        on_topics = min(costs["kafka"], key=sum)
        seconds = (min(node_seconds), min(costs["files"]).flink, on_topics.flink, receiving + on_topics.broker)
        node, alone, consumer, broker = (s / args.events * 1e6 for s in seconds)
        ratios.append((node / alone, node / (consumer + broker)))
        wrong = "; ".join(f"{name}: {text}" for name, text in verdicts if text != "equal")
        all_equal = all_equal and not wrong
        figures = f"{node:.1f}\t{alone:.1f}\t{ratios[-1][0]:.2f}\t{consumer:.1f}\t{broker:.1f}\t{ratios[-1][1]:.2f}"
        print(f"{query}\t{figures}\t{wrong or 'all equal'}", flush=True)

    for peer, column in zip(("Flink on files", "(Kafka and Flink)"), zip(*ratios)):
        print(f"node / {peer}: {statistics.geometric_mean(column):.2f} (geometric mean)")
    return all_equal


def main() -> int:
    known = sorted(file.stem for file in HERE.glob("flink/q*.sql"))
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("queries", nargs="*", default=known, help=f"default: {' '.join(known)}")
    parser.add_argument("--events", type=int, default=1_000_000)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--repeat", type=int, default=1, help="report the cheapest of this many runs")
    args = parser.parse_args()
    if args.events < WARM_UP_EVENTS or args.repeat < 1 or not set(args.queries) <= set(known):
        parser.error(f"it takes at least {WARM_UP_EVENTS} events and one run, and these queries: {' '.join(known)}")

    with (
        tempfile.TemporaryDirectory() as temp,
        running_broker(Path(temp) / "kafka") as broker,
        running_flink(Path(temp), broker) as flink,
    ):
        return 0 if compare(flink, Path(temp), args) else 1


if __name__ == "__main__":
    sys.exit(main())
