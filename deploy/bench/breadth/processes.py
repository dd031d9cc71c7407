"""Runs programs and servers on loopback, and reads their CPU time. Linux only."""

import http.client
import json
import os
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from cases import PATIENCE_SECONDS, Failed, wait_for

type Command = Sequence[str | Path]

# A server is idle if it uses less than this share of a core for IDLE_SECONDS.
IDLE_SHARE = 0.025
IDLE_SECONDS = 0.15


def execute(command: Command, folder: Path, user: str | None = None) -> tuple[float, str]:
    """Returns the CPU time and the output of a program."""
    with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as log:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=log, cwd=folder, user=user)
        _, process.returncode, usage = os.wait4(process.pid, 0)
        out.seek(0)
        log.seek(0)
        if process.returncode:
            raise Failed(log.read() or out.read())
        return usage.ru_utime + usage.ru_stime, out.read()


def process_seconds(pid: int) -> float:
    """Reads the clock of clock_getcpuclockid(3), which Python lacks. /proc has only hundredths of a second."""
    scheduler_clock = 2
    return time.clock_gettime(-8 * (pid + 1) + scheduler_clock)


def request(port: int, path: str, body: str | None = None) -> str:
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_SECONDS)) as connection:
        connection.request("GET" if body is None else "POST", path, body)
        response = connection.getresponse()
        text = response.read().decode()
    if response.status >= 300:
        raise Failed(f"status {response.status}: {text}")
    return text


class Server:
    """A process that listens on a port, and logs to a file in its folder."""

    def __init__(self, command: Command, folder: Path, port: int, user: str | None = None) -> None:
        self.port = port
        self.log = folder / f"{port}.log"
        with self.log.open("w") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log, cwd=folder, user=user)

    def probe(self) -> None:
        socket.create_connection(("127.0.0.1", self.port)).close()

    def is_ready(self) -> bool:
        if self.process.poll() is not None:
            raise Failed(f"a server has ended: {self.log.read_text()[-300:]}")
        with suppress(OSError, Failed):
            self.probe()
            return True
        return False

    def stop(self, how: signal.Signals = signal.SIGINT) -> None:
        self.process.send_signal(how)
        with suppress(subprocess.TimeoutExpired):
            self.process.wait(30)
        self.process.kill()
        self.process.wait()

    def seconds(self) -> float:
        """The CPU time of the process and its living children, such as the backends of PostgreSQL."""
        pid = self.process.pid
        total = process_seconds(pid)
        for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
            with suppress(OSError):
                total += process_seconds(int(child))
        return total

    def settle(self) -> float:
        """Waits for the end of background work, and returns the CPU time up to then."""
        for _ in range(int(PATIENCE_SECONDS / IDLE_SECONDS)):
            before = self.seconds()
            time.sleep(IDLE_SECONDS)
            if self.seconds() - before < IDLE_SHARE * IDLE_SECONDS:
                return before
        raise Failed("a server stays busy")


class Node(Server):
    def probe(self) -> None:
        request(self.port, "/readyz")

    def get(self, path: str, **parameters: str) -> dict[str, Any]:
        return json.loads(request(self.port, f"{path}?{urlencode(parameters)}"))

    def rows(self, sql: str) -> list[list[Any]]:
        return self.get("/v1/query", q=sql)["rows"]

    def wait_for_readings(self, count: int) -> None:
        wait_for(f"{count} readings", lambda: self.get("/v1/status")["readings"]["applied"] >= count)


class Psql:
    """A session that outlasts its statements, so that a server's cost of connecting is not measured."""

    def __init__(self, port: int) -> None:
        command = ["psql", "--no-psqlrc", "--quiet", "--no-align", "--tuples-only", "--field-separator=,"]
        command += ["--set=ON_ERROR_STOP=1", postgres_url(port)]
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )

    def run(self, script: str) -> list[str]:
        """Returns the lines of the output. The script must fit the buffer of a pipe."""
        assert self.process.stdin and self.process.stdout
        print(script, r"\echo finished", sep="\n", file=self.process.stdin, flush=True)

        lines: list[str] = []
        for line in self.process.stdout:
            if line == "finished\n":
                return lines
            lines.append(line.rstrip())
        raise Failed(" ".join(lines[-3:]))

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


def postgres_url(port: int) -> str:
    return f"postgres://bench@127.0.0.1:{port}/postgres?sslmode=disable"


def postgres_program(name: str) -> Path:
    """Debian keeps these off the PATH, or behind a Perl script."""
    return max(Path("/usr/lib/postgresql").glob(f"*/bin/{name}"), default=Path(name))
