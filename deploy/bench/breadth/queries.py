"""Cases that query history, and that fetch all its rows through each interface."""

import re
import time
import tomllib
from pathlib import Path

from cases import Cost, case, check
from data import COLUMNS, DEVICES, GAUGES
from lab import Lab

QUERIES = tomllib.loads(Path(__file__).with_suffix(".toml").read_text())
ALL_ROWS = "SELECT * FROM machine"

# The columns and the rows of the static tables that queries join.
STATIC_TABLES = {
    "calibration": (
        "device STRING, batch STRING, gain BIGINT",
        f"SELECT device_id(i) AS device, 'batch-' || i % 37 AS batch, 1 + i % 9 AS gain FROM range({DEVICES}) AS devices(i)",
    ),
    "opening": (
        "site STRING, opens TIMESTAMP, closes TIMESTAMP",
        "SELECT DISTINCT site, date_trunc('minute', time) AS opens, opens + INTERVAL 45 SECONDS AS closes FROM machine",
    ),
}


@case("{}", "row", "DuckDB", each=QUERIES)
def query(lab: Lab, name: str) -> Cost:
    def minute(n: int) -> str:
        return time.strftime("TIMESTAMP '%F %T'", time.gmtime(lab.reference.start + 60 * n))

    blanks = {"start": minute(0), "end": minute(lab.rows // DEVICES), "averages": ", ".join(f"avg({g})" for g in GAUGES)}
    sql = QUERIES[name]["sql"].format_map(blanks)
    peer = QUERIES[name].get("duckdb", sql).format_map(blanks)

    node = lab.reader
    for table, (columns, rows) in STATIC_TABLES.items():
        if f"JOIN {table}" in sql:
            lab.reference.rows(f"CREATE TABLE {table} AS {rows}")
            lab.cli(node, "apply", lab.write("static.sql", f"CREATE TABLE {table} ({columns})"), lab.csv(table, rows))

    if QUERIES[name].get("postgres"):
        session = lab.psql(node)
        ours, answer = lab.query(lambda: [line.split(",") for line in session.run(f"{sql};")], node)
    else:
        ours, answer = lab.query(lambda: node.rows(sql), node)
    check(answer, lab.reference.rows(peer))
    return Cost(lab.rows, ours, lab.duckdb(peer))


def check_serials(lab: Lab, text: str) -> None:
    """Checks that text has every reading once. In each format, the serial number follows the site."""
    serials = sorted(map(int, re.findall(r"site-\d+\W+(\d+)", text)))
    check(serials, list(range(lab.rows)))


@case("all rows, `/v1/query`", "row", "DuckDB")
def all_rows_by_http(lab: Lab) -> Cost:
    ours, rows = lab.query(lambda: lab.reader.rows(ALL_ROWS), lab.reader)
    check_serials(lab, str(rows))
    return Cost(lab.rows, ours, lab.duckdb(f"COPY machine TO '{lab.folder}/all.jsonl'"))


@case("all rows, `query --format {}`", "row", "DuckDB", each=["csv", "table"])
def all_rows_by_cli(lab: Lab, form: str) -> Cost:
    ours, text = lab.query(lambda: lab.cli(lab.reader, "query", ALL_ROWS, "--format", form), lab.reader)
    check_serials(lab, text)
    return Cost(lab.rows, ours, lab.duckdb(f"COPY machine TO '{lab.folder}/all.csv'"))


@case("all rows, `{}` on the PostgreSQL port", "row", "PostgreSQL", each=["SELECT", "COPY"])
def all_rows_by_psql(lab: Lab, statement: str) -> Cost:
    columns = COLUMNS.replace("STRING", "text").replace("DOUBLE", "float8").replace("TIMESTAMP", "timestamptz")
    postgres = lab.postgres()
    lab.psql(postgres).run(rf"""
        CREATE TABLE machine ({columns});
        \copy machine FROM '{lab.readings("csv")}' WITH (FORMAT csv, HEADER)
        VACUUM ANALYZE;""")

    sql = f"{ALL_ROWS};" if statement == "SELECT" else f"COPY ({ALL_ROWS}) TO STDOUT CSV;"
    seconds = []
    for server in lab.reader, postgres:
        session = lab.psql(server)
        spent, lines = lab.query(lambda: session.run(sql), server)
        check_serials(lab, "\n".join(lines))
        seconds.append(spent)
    return Cost(lab.rows, *seconds)
