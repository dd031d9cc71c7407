"""Cases on a keyed table that is edited by rows."""

import json
from functools import partial
from statistics import median

from cases import Cost, case, check
from lab import Lab
from processes import Node, request

COLUMNS = "id STRING, customer STRING, price DOUBLE, serial BIGINT, comment STRING"
SUMMARY = "SELECT count(*), sum(serial), count(price), sum(length(comment)) FROM contract"
LOOKUPS = 200
EDITS = 200
EDIT_ROUNDS = 5


def write_contracts(lab: Lab, count: int, changed: bool = False) -> str:
    """Writes contract.csv. A changed version differs in every hundredth row."""
    rows = f"""SELECT device_id(i) AS id, 'customer ' || draw(i, 'customer', 500) AS customer, sparse(i, 'price', 9) / 4 AS price,
        if({changed} AND i % 100 = 0, i + 1, i) AS serial, repeat(md5('comment' || i), 3) AS comment
        FROM range({count}) AS serials(i)"""
    return str(lab.csv("contract", rows))


def empty_table(lab: Lab) -> Node:
    return lab.node(f"CREATE TABLE contract ({COLUMNS}) OPTIONS (key 'id', editable 'true')", data=lab.settled())


@case("`rows load`, {}", "row", "DuckDB", each=["new rows", "1 % changed"])
def load(lab: Lab, kind: str) -> Cost:
    node = empty_table(lab)
    lab.reference.rows(f"CREATE OR REPLACE TABLE contract ({COLUMNS}, PRIMARY KEY (id))")

    for changed in [False] if kind == "new rows" else [False, True]:
        path = write_contracts(lab, lab.rows, changed)
        ours = lab.total(lambda: lab.cli(node, "rows", "load", "contract", path, "--yes"), node)
        peer = lab.reference.seconds(f"INSERT OR REPLACE INTO contract FROM '{path}'; CHECKPOINT")

    check(node.rows(SUMMARY), lab.reference.rows(SUMMARY))
    return Cost(lab.rows, ours, peer)


@case("edit a row", "edit")
def edit(lab: Lab) -> Cost:
    node = empty_table(lab)
    lab.cli(node, "rows", "load", "contract", write_contracts(lab, lab.rows), "--yes")

    def add_rows(first: int) -> None:
        for i in range(first, first + EDITS):
            request(node.port, "/v1/rows", json.dumps({"table": "contract", "key": {"id": f"added-{i}"}, "set": {"serial": i}}))

    # Work that the load leaves for later, such as a garbage collection, falls into one round and can outweigh its edits.
    ours = median(lab.total(partial(add_rows, n * EDITS), node) for n in range(EDIT_ROUNDS))
    check(node.rows("SELECT count(*) FROM contract"), [[lab.rows + EDIT_ROUNDS * EDITS]])
    return Cost(EDITS, ours)


@case("look up a row on the PostgreSQL port", "query", "PostgreSQL")
def look_up(lab: Lab) -> Cost:
    count = lab.size(2000)
    path = write_contracts(lab, count)
    node = empty_table(lab)
    lab.cli(node, "rows", "load", "contract", path, "--yes")

    postgres = lab.postgres()
    lab.psql(postgres).run(rf"""
        CREATE TABLE contract (id text PRIMARY KEY, customer text, price float8, serial bigint, comment text);
        \copy contract FROM '{path}' WITH (FORMAT csv, HEADER)
        VACUUM ANALYZE;""")

    chosen = lab.reference.rows(f"SELECT draw(i, 'lookup', {count}) AS n, device_id(n) FROM range({LOOKUPS}) AS lookups(i)")
    script = "\n".join(f"SELECT serial FROM contract WHERE id = '{key}';" for _, key in chosen)
    seconds = []
    for server in node, postgres:
        session = lab.psql(server)
        spent, lines = lab.query(lambda: session.run(script), server)
        check(lines, [serial for serial, _ in chosen])
        seconds.append(spent)
    return Cost(LOOKUPS, *seconds)
