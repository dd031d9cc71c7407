"""Cases that read or write files of wide readings, and jobs on their history."""

from pathlib import Path

from cases import Cost, case, check
from data import HOURLY, HOURLY_IN_DUCKDB, HOURLY_SUMMARY, MACHINE, SUMMARY, reader
from lab import Lab

HOURLY_TABLE = f"CREATE STREAMING TABLE hourly OPTIONS (mode 'update') AS {HOURLY}"


def peer_file(lab: Lab, form: str) -> str:
    """DuckDB cannot read line protocol, so it gets CSV instead."""
    return reader(lab.readings("csv" if form == "lp" else form))


def peer_load(lab: Lab, source: str) -> float:
    return lab.duckdb(f"CREATE OR REPLACE TABLE loaded AS FROM {source}; CHECKPOINT")


def peer_save(lab: Lab, path: Path) -> float:
    return lab.duckdb(f"COPY machine TO '{path}'" + (" (COMPRESSION zstd)" if path.suffix == ".parquet" else ""))


@case("`import`, {}", "row", "DuckDB", each=["csv", "jsonl", "parquet", "lp"])
def import_file(lab: Lab, form: str) -> Cost:
    node = lab.node(MACHINE)
    ours = lab.total(lambda: lab.cli(node, "import", "machine", lab.readings(form), "--yes"), node, rewrites=True)
    lab.check_readings(node)
    return Cost(lab.rows, ours, peer_load(lab, peer_file(lab, form)))


@case("`import --again`", "row")
def import_again(lab: Lab) -> Cost:
    node = lab.node(data=lab.history())
    ours = lab.total(lambda: lab.cli(node, "import", "machine", lab.readings("parquet"), "--yes", "--again"), node)
    lab.check_readings(node)
    return Cost(lab.rows, ours)


@case("`export`, {}", "row", "DuckDB", each=["csv", "jsonl", "parquet"])
def export(lab: Lab, form: str) -> Cost:
    node = lab.reader
    path = lab.folder / f"exported.{form}"
    ours = lab.total(lambda: lab.cli(node, "export", "machine", "--format", form, "-o", path), node)
    check(lab.reference.rows(SUMMARY + reader(path)), lab.reference.rows(SUMMARY + "machine"))
    return Cost(lab.rows, ours, peer_save(lab, path))


@case("`replay`, {}", "row", "DuckDB", each=["csv", "jsonl", "lp"])
def replay(lab: Lab, form: str) -> Cost:
    files = [f"--input={lab.readings(form)}", f"--schema={lab.write('schema.sql', MACHINE)}"]
    files.append(f"--query={lab.write('hourly.sql', HOURLY)}")
    ours, rows = lab.query(lambda: lab.cli(None, "replay", *files, "--format=csv"))

    peer = HOURLY_IN_DUCKDB.format(peer_file(lab, form))
    got = lab.reference.rows(f"{HOURLY_SUMMARY} '{lab.write('hourly.csv', rows)}'")
    check(got, lab.reference.rows(f"{HOURLY_SUMMARY} ({peer})"))
    return Cost(lab.rows, ours, lab.duckdb(peer))


@case("{}", "row", "DuckDB", each=["backfill", "refresh"])
def recompute(lab: Lab, job: str) -> Cost:
    node = lab.node(data=lab.history())
    ours = lab.total(lambda: lab.cli(node, "apply", lab.write("hourly.sql", HOURLY_TABLE)), node)
    if job == "refresh":
        ours = lab.total(lambda: lab.cli(node, "refresh", "hourly"), node)

    peer = lab.duckdb(f"CREATE OR REPLACE TABLE hourly AS {HOURLY_IN_DUCKDB.format('machine')}")
    check(node.rows(HOURLY_SUMMARY + "hourly"), lab.reference.rows(HOURLY_SUMMARY + "hourly"))
    return Cost(lab.rows, ours, peer)


@case("`forget`, one device", "row")
def forget(lab: Lab) -> Cost:
    node = lab.node(HOURLY_TABLE, data=lab.history())
    [(device,)] = lab.reference.rows("SELECT device_id(1)")
    ours = lab.total(lambda: lab.cli(node, "forget", "machine", device, "--yes"), node, rewrites=True)

    others = f"device <> '{device}'"
    lab.check_readings(node, others)
    hourly = HOURLY_IN_DUCKDB.format(f"machine WHERE {others}")
    check(node.rows(HOURLY_SUMMARY + "hourly"), lab.reference.rows(f"{HOURLY_SUMMARY} ({hourly})"))
    return Cost(lab.rows, ours)


@case("{}", "row", "DuckDB", each=["backup", "restore and start"])
def backup(lab: Lab, step: str) -> Cost:
    node = lab.reader
    saving = lab.total(lambda: lab.cli(node, "backup", "saved"), node)
    restoring = lab.total(lambda: lab.cli(None, "restore", "saved", "--data-dir=restored"))
    restored = lab.node(data=lab.folder / "restored")
    restoring += restored.settle()
    lab.check_readings(restored)

    if step == "backup":
        return Cost(lab.rows, saving, peer_save(lab, lab.folder / "saved.parquet"))
    return Cost(lab.rows, restoring, peer_load(lab, peer_file(lab, "parquet")))


@case("restart", "row")
def restart(lab: Lab) -> Cost:
    node = lab.node(data=lab.history())
    ours = node.settle()
    lab.check_readings(node)
    return Cost(lab.rows, ours)
