"""Gives a case its inputs, its servers and its stopwatch."""

import itertools
import json
import os
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cached_property
from pathlib import Path

from cases import PATIENCE_SECONDS, check, wait_for
from data import DEVICES, MACHINE, SUMMARY, Reference
from processes import Node, Psql, Server, execute, postgres_program, request

# Within this many seconds, a node begins to compact an import, or to sweep after forget.
REWRITE_SECONDS = 2.5

# Within this many seconds, a new node begins to declare its built-in alerts.
BUILT_IN_SECONDS = 16


class Lab:
    """Serves all cases of one size. What a case starts or writes ends with the case; cached properties are shared."""

    def __init__(self, programs: Path, root: Path, ports: Iterator[int], scale: float, factor: int, seed: int) -> None:
        self.programs = programs
        self.root = root
        self.ports = ports
        self.scale = scale
        self.factor = factor
        self.seed = seed

        self.folder = root / "case"
        self.cleanup = ExitStack()
        self.shared_cleanup = ExitStack()
        self.cli_seconds = 0.0

        root.mkdir()
        root.chmod(0o755)
        self.rows = self.size(10) * DEVICES
        self.reference = Reference(root / "reference.db", self.rows, seed)
        self.startup = fastest(self.start_cli)

    def start_cli(self) -> float:
        return execute([self.programs / "signalbox", "--version"], self.root)[0]

    def size(self, small: int) -> int:
        return max(1, round(small * self.scale)) * self.factor

    @contextmanager
    def case(self) -> Iterator[None]:
        # If a slow start were subtracted, short commands would seem free at one size, and so to grow.
        self.startup = min(self.startup, self.start_cli())

        self.folder.mkdir()
        self.folder.chmod(0o755)
        self.cleanup.callback(shutil.rmtree, self.folder)
        with self.cleanup:
            yield

    # Files

    def write(self, name: str, content: object) -> Path:
        """Writes a string as it is, and anything else as JSON, which is also YAML."""
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(content if isinstance(content, str) else json.dumps(content))
        return path

    def csv(self, name: str, query: str) -> Path:
        path = self.folder / f"{name}.csv"
        self.reference.rows(f"COPY ({query}) TO '{path}'")
        return path

    def readings(self, form: str) -> Path:
        path = self.root / f"machine.{form}"
        if path.exists():
            return path
        if form == "lp":
            path.write_text("\n".join(self.reference.lines("epoch_ns(time)")) + "\n")
        else:
            self.reference.rows(f"COPY machine TO '{path}'")
        return path

    @cached_property
    def compacted(self) -> Path:
        """The data folder of a stopped node that has imported the readings."""
        data = self.root / "compacted"
        node = self.node(MACHINE, data=data)
        self.total(lambda: self.cli(node, "import", "machine", self.readings("parquet"), "--yes"), node, rewrites=True)
        node.stop()
        return data

    def history(self) -> Path:
        return Path(shutil.copytree(self.compacted, self.folder / "history"))

    @cached_property
    def with_built_in_alerts(self) -> Path:
        """The data folder of a stopped node that has nothing but its built-in alerts."""
        data = self.root / "built-in"
        node = self.node(data=data)
        time.sleep(BUILT_IN_SECONDS)
        node.settle()
        node.stop()
        return data

    def settled(self) -> Path:
        """A data folder for a new node, which will not declare its built-in alerts during a measurement."""
        return Path(shutil.copytree(self.with_built_in_alerts, self.folder / "settled"))

    # Programs

    def cli(self, node: Node | None, *args: str | Path) -> str:
        """Runs the CLI, and adds its CPU time to cli_seconds. Its start-up is left out, and is a case of its own."""
        address = ["--core", f"127.0.0.1:{node.port}"] if node else []
        seconds, output = execute([self.programs / "signalbox", *args, *address], self.folder)
        self.cli_seconds += max(seconds - self.startup, 0.001)
        return output

    def start[S: Server](self, server: S, cleanup: ExitStack | None = None) -> S:
        (cleanup or self.cleanup).callback(server.stop)
        wait_for("a server", server.is_ready)
        return server

    def node(self, sql: str = "", data: Path | None = None, cleanup: ExitStack | None = None, **settings: object) -> Node:
        port = next(self.ports)
        defaults = {"listen": f"127.0.0.1:{port}", "data_dir": str(data or self.folder / "node")}
        config = self.write("core.yaml", defaults | settings)
        command = [f"{self.programs}/signalbox-core", f"--config={config}", f"--query-timeout={PATIENCE_SECONDS}s"]
        node = self.start(Node(command, self.root, port), cleanup)
        if sql:
            self.cli(node, "apply", self.write("declared.sql", sql))
        return node

    @cached_property
    def reader(self) -> Node:
        """A node with the readings in history, for the cases that only read them."""
        return self.node(data=Path(shutil.copytree(self.compacted, self.root / "reader")), cleanup=self.shared_cleanup)

    def agent(self, node: Node, **settings: object) -> Server:
        """Starts an agent that takes line protocol on its port."""
        port = next(self.ports)
        defaults = {"agent": "bench", "core": [f"127.0.0.1:{node.port}"], "data_dir": "agent", "http": "", "linger": "200ms"}
        inputs = {"mqtt": {"brokers": []}, "sources": [{"listen": f"http://127.0.0.1:{port}"}]}
        config = self.write("edge.yaml", defaults | inputs | settings)
        agent = self.start(Server([self.programs / "signalbox-edge", "--config", config], self.folder, port))

        # Earlier readings would count as backlog.
        wait_for("the agent", lambda: any(known["state"] == "live" for known in node.get("/v1/status")["agents"]))
        return agent

    def postgres(self) -> Server:
        user = "nobody" if os.geteuid() == 0 else None
        data = self.folder / "postgres"
        data.mkdir()
        if user:
            shutil.chown(data, user)
        execute([postgres_program("initdb"), "--username=bench", "--encoding=UTF8", "--no-locale", "--no-sync", data], data, user)

        port = next(self.ports)
        command = [str(postgres_program("postgres")), f"-D{data}", f"--port={port}", "--listen_addresses=127.0.0.1"]
        command += ["--unix_socket_directories=", "--max_parallel_workers=0", "--autovacuum=off", "--timezone=UTC"]
        server = self.start(Server(command, self.folder, port, user))
        wait_for("PostgreSQL", lambda: "ready" in (data / "postmaster.pid").read_text())
        return server

    def psql(self, server: Server) -> Psql:
        session = Psql(server.port)
        self.cleanup.callback(session.close)
        return session

    # Measurements

    def total(self, action: Callable[[], object], *servers: Server, rewrites: bool = False) -> float:
        """The CPU time of an action in the CLI and the servers, with the background work that it causes."""
        before = self.cli_seconds + sum(server.settle() for server in servers)
        action()
        if rewrites:
            time.sleep(REWRITE_SECONDS)
        return self.cli_seconds + sum(server.settle() for server in servers) - before

    def query[T](self, action: Callable[[], T], *servers: Server) -> tuple[float, T]:
        """The least CPU time of an action that changes nothing, and its result."""
        results = []

        def once() -> float:
            before = self.cli_seconds + sum(server.seconds() for server in servers)
            results.append(action())
            return self.cli_seconds + sum(server.seconds() for server in servers) - before

        for server in servers:
            server.settle()
        return fastest(once), results[-1]

    def duckdb(self, sql: str) -> float:
        """The least CPU time of a repeatable statement in DuckDB."""
        return fastest(lambda: self.reference.seconds(sql))

    def check_readings(self, node: Node, where: str = "true") -> None:
        check(node.rows(f"{SUMMARY} machine"), self.reference.rows(f"{SUMMARY} machine WHERE {where}"))


def fastest(measure: Callable[[], float]) -> float:
    """Repeats a short measurement up to five times."""
    times = [measure()]
    while len(times) < 5 and sum(times) < 0.4:
        times.append(measure())
    return min(times)


def write_lines(server: Server, lines: list[str]) -> None:
    for batch in itertools.batched(lines, 5000):
        request(server.port, "/write?db=bench", "\n".join(batch))
