"""Runs a query in signalbox replay or in a node, and writes its final rows as CSV. Linux only."""

import http.client
import itertools
import os
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

SCHEMA = Path(__file__).with_name("schema.sql")
BATCH_ROWS = 1000
PATIENCE_SECONDS = 600
# A collector without background threads, memory that is mapped from the start, and compiler threads that stay, so that
# their time can be subtracted.
STEADY_JVM = ["-XX:+UseSerialGC", "-XX:+AlwaysPreTouch", "-XX:-UseDynamicNumberOfCompilerThreads"]


class Usage(NamedTuple):
    cpu_seconds: float
    peak_mib: float
    note: str


class Failed(Exception):
    pass


def signalbox(programs: Path, *args: str | Path) -> str:
    done = subprocess.run([programs / "signalbox", *args], capture_output=True, text=True, check=False)
    if done.returncode:
        raise Failed((done.stderr or done.stdout).strip())
    return done.stdout


def replay(programs: Path, query: Path, data: Path, result: Path) -> Usage:
    """GNU time measures the process, because a direct child would inherit the peak memory of this one."""
    command = ["time", "--format=%M", f"{programs}/signalbox", "replay", f"--schema={SCHEMA}", f"--query={query}"]
    command += [f"--input={data}/events.lp", "--format=csv", f"--batch-rows={BATCH_ROWS}"]
    if "JOIN label" in query.read_text():
        command.append(f"--table=label={data}/label.csv")
    with result.open("w") as rows, tempfile.TemporaryFile("w+") as log:
        process = subprocess.Popen(command, stdout=rows, stderr=log, env={**os.environ, "GOMAXPROCS": "1"})
        _, process.returncode, usage = os.wait4(process.pid, 0)
        log.seek(0)
        *messages, peak_kib = log.read().splitlines()
    if process.returncode:
        raise Failed("\n".join(messages))
    return Usage(usage.ru_utime + usage.ru_stime, int(peak_kib) / 1024, " ".join(messages[-1:]))


def two_ports(skip: int = 0) -> tuple[int, int]:
    """Returns free ports, or if $PORT is set, those that follow the first `skip` from there."""
    if first := int(os.environ.get("PORT", "0")):
        return first + skip, first + skip + 1
    with socket.create_server(("127.0.0.1", 0)) as a, socket.create_server(("127.0.0.1", 0)) as b:
        return a.getsockname()[1], b.getsockname()[1]


def request(port: int, path: str, body: bytes | None = None) -> str | None:
    """Returns None unless the request succeeds."""
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_SECONDS)) as connection:
        try:
            connection.request("POST" if body else "GET", path, body, {"Content-Type": "text/plain"})
            response = connection.getresponse()
            return response.read().decode() if response.status < 300 else None
        except OSError:
            return None


def wait_for(what: str, condition: Callable[[], bool], every: float = 0.2) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise Failed(f"timed out waiting for {what}")
        time.sleep(every)


@contextmanager
def running(executable: Path, folder: Path, settings: str) -> Iterator[int]:
    program = executable.name
    config = folder / f"{program}.yaml"
    config.write_text(f"data_dir: {folder / program}\n{settings}")
    with (folder / f"{program}.log").open("w") as log:
        process = subprocess.Popen([executable, "--config", config], stdout=log, stderr=log)
    try:
        yield process.pid
    finally:
        process.kill()
        process.wait()


def stat_seconds(stat: Path) -> float:
    """The CPU time in the stat file of a process or a thread."""
    fields = stat.read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def cpu_seconds(pid: int) -> float:
    return stat_seconds(Path(f"/proc/{pid}/stat"))


def jvm_seconds(pid: int) -> float:
    """The CPU time of a JVM without its JIT compiler, whose work a long-running process has behind it."""
    compiling = 0.0
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with suppress(OSError):  # the thread has ended
            if "Compiler" in (thread / "comm").read_text():
                compiling += stat_seconds(thread / "stat")
    return cpu_seconds(pid) - compiling


def peak_mib(pid: int) -> float:
    return int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024


def is_quiet(pid: int) -> bool:
    before = cpu_seconds(pid)
    time.sleep(2)
    return cpu_seconds(pid) - before < 0.045


def metric(port: int, name: str) -> int:
    lines = (request(port, "/metrics") or "").splitlines()
    return round(sum(float(line.split()[-1]) for line in lines if line.startswith(f"signalbox_core_{name}")))


def feed(port: int, events: Path) -> int:
    sent = 0
    with events.open("rb") as file:
        while lines := list(itertools.islice(file, BATCH_ROWS)):
            if request(port, "/write?db=nexmark", b"".join(lines)) is None:
                raise Failed("the agent refused a write")
            sent += len(lines)
    return sent


def node(programs: Path, query: Path, data: Path, result: Path) -> Usage:
    """Measures one node with default settings, so with its log, history and results.db. The agent is not counted."""
    port, inlet = two_ports()
    core = f"127.0.0.1:{port}"
    agent = f"agent: market\ncore: ['{core}']\nhttp: ''\nlinger: 0s\nmqtt: {{brokers: []}}\n"
    agent += f"sources: [{{listen: 'http://127.0.0.1:{inlet}'}}]\n"
    server, edge = programs / "signalbox-core", programs / "signalbox-edge"
    with tempfile.TemporaryDirectory() as temp, running(server, Path(temp), f"listen: {core}\n") as pid:
        wait_for("the node", lambda: request(port, "/readyz") is not None)
        signalbox(programs, "apply", "--core", core, SCHEMA, query, f"label={data}/label.csv")
        before = cpu_seconds(pid)
        # An idle agent certifies its clock, which would make recorded events late. At the end, that closes all windows.
        with running(edge, Path(temp), agent + "idle_after: 1h\n"):
            wait_for("the agent", lambda: request(inlet, "/ping") is not None)
            sent = feed(inlet, data / "events.lp")
            wait_for("all events", lambda: metric(port, "readings_total") >= sent, every=1)
        with running(edge, Path(temp), agent + "idle_after: 200ms\nheartbeat: 500ms\n"):
            time.sleep(3)
            wait_for("the last results", lambda: is_quiet(pid))
        problems = {name: metric(port, name) for name in ("late_rows", "rejected_readings", "queries_suspended")}
        usage = Usage(cpu_seconds(pid) - before, peak_mib(pid), " ".join(f"{k}={n}" for k, n in problems.items() if n))
        result.write_text(request(port, "/v1/export?table=result&format=csv") or "")
    return usage
