"""Cases that send wide readings through an agent, and that deliver them to sinks."""

import json
import re
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import messages
from cases import Cost, case, check, wait_for
from data import MACHINE, SUMMARY
from lab import Lab, write_lines
from processes import Node, Server, postgres_url, request

MOSQUITTO = """listener {port} 127.0.0.1
allow_anonymous true
set_tcp_nodelay true
max_inflight_messages 1000
max_queued_messages 0
log_type error
log_type subscribe
"""

# With this cold duration, InfluxDB writes its cache to a data file a second after the last write.
INFLUXDB = """reporting-disabled = true
bind-address = "127.0.0.1:{admin}"
meta = {{dir = "influx/meta"}}
data = {{dir = "influx/data", wal-dir = "influx/wal", cache-snapshot-write-cold-duration = "1s"}}
monitor = {{store-enabled = false}}
http = {{bind-address = "127.0.0.1:{port}", log-enabled = false}}
"""


@case("agent, MQTT with {}", "message", each=["json", "csv", "protobuf", "sparkplug"])
def mqtt(lab: Lab, form: str) -> Cost:
    port = next(lab.ports)
    config = lab.write("mosquitto.conf", MOSQUITTO.format(port=port))
    broker = lab.start(Server(["mosquitto", "-c", config], lab.folder, port))
    node = lab.node(MACHINE)
    agent = lab.agent(node, mqtt={"brokers": [f"tcp://127.0.0.1:{port}"]}, mappings=[messages.mapping(form)])
    wait_for("the subscription", lambda: "machine/+" in broker.log.read_text())

    count = lab.rows // 5

    def send() -> None:
        messages.publish(port, messages.generate(lab.reference, form, count, devices=200))
        node.wait_for_readings(count)

    ours = lab.total(send, agent)
    summary = "SELECT count(*), sum(serial), count(gauge7), sum(gauge7), sum(length(remark)) FROM machine"
    check(node.rows(summary), lab.reference.rows(f"{summary} WHERE serial < {count}"))
    return Cost(count, ours)


def recent_lines(lab: Lab) -> list[str]:
    """The readings, with distinct timestamps of the last five seconds."""
    return lab.reference.lines(f"({time.time_ns() // 1000} - ({lab.rows} - serial) * {5 * 10**6 // lab.rows}) * 1000")


def write_through_agent(lab: Lab) -> tuple[Node, float]:
    node = lab.node(MACHINE)
    agent = lab.agent(node)

    def send() -> None:
        write_lines(agent, recent_lines(lab))
        node.wait_for_readings(lab.rows)

    seconds = lab.total(send, agent, node, rewrites=True)
    agent.stop()
    lab.check_readings(node)
    return node, seconds


@case("agent and node, InfluxDB API", "row", "InfluxDB")
def influx(lab: Lab) -> Cost:
    _, ours = write_through_agent(lab)

    port = next(lab.ports)
    config = lab.write("influxdb.conf", INFLUXDB.format(port=port, admin=next(lab.ports)))
    server = lab.start(Server(["influxd", "-config", config], lab.folder, port))
    request(port, "/query?q=CREATE+DATABASE+bench", "")
    peer = lab.total(lambda: write_lines(server, recent_lines(lab)), server, rewrites=True)

    answer = json.loads(request(port, "/query?db=bench&q=SELECT+count(serial)+FROM+machine"))
    check(answer["results"][0]["series"][0]["values"][0][1], lab.rows)
    return Cost(lab.rows, ours, peer)


@case("`sum`, fresh history", "row", "DuckDB")
def fresh_history(lab: Lab) -> Cost:
    node, _ = write_through_agent(lab)
    sql = "SELECT sum(gauge0) FROM machine"
    ours, answer = lab.query(lambda: node.rows(sql), node)
    check(answer, lab.reference.rows(sql))
    return Cost(lab.rows, ours, lab.duckdb(sql))


def node_with_copy(lab: Lab, count: int, options: str = "", **settings: object) -> Node:
    """Returns an idle node whose table `copied` has the first readings."""
    node = lab.node(f"{MACHINE} CREATE STREAMING TABLE copied {options} AS SELECT * FROM STREAM machine", None, None, **settings)
    lab.cli(node, "import", "machine", lab.csv("first", f"FROM machine WHERE serial < {count}"), "--yes")
    lab.total(lambda: None, node, rewrites=True)
    return node


@case("HTTP endpoint, {}", "row", each=["json_lines", "json"])
def endpoint(lab: Lab, form: str) -> Cost:
    serials: list[int] = []

    class Receiver(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            serials.extend(map(int, re.findall(rb'"serial":(\d+)', body)))
            self.send_response_only(204)
            self.end_headers()

    server = lab.cleanup.enter_context(ThreadingHTTPServer(("127.0.0.1", next(lab.ports)), Receiver))
    threading.Thread(target=server.serve_forever).start()
    lab.cleanup.callback(server.shutdown)

    count = lab.rows // (50 if form == "json" else 5)  # json takes a request for each row
    receiver = {"name": "receiver", "url": f"http://127.0.0.1:{server.server_port}/", "batch_wait": "100ms"}
    node = node_with_copy(lab, count, f"OPTIONS (endpoint 'receiver', endpoint_format '{form}')", endpoints=[receiver])
    serials.clear()

    def sync() -> None:
        lab.cli(node, "sinks", "sync", "receiver", "--table=copied")
        wait_for("all rows", lambda: len(serials) >= count)

    ours = lab.total(sync, node)
    check(sorted(serials), list(range(count)))
    return Cost(count, ours)


@case("PostgreSQL sink", "row", "PostgreSQL")
def postgres_sink(lab: Lab) -> Cost:
    """The peer is COPY into a table with the same indexes. Both sides include the server's time."""
    count = lab.rows // 5
    postgres = lab.postgres()
    node = node_with_copy(lab, count, postgres={"url": postgres_url(postgres.port)})
    session = lab.psql(postgres)
    session.run("TRUNCATE signalbox.copied;")

    ours = lab.total(lambda: lab.cli(node, "sinks", "sync", "postgres", "--table=copied"), node, postgres)
    [summary] = session.run(f"{SUMMARY} signalbox.copied;")
    check([summary.split(",")], lab.reference.rows(f"{SUMMARY} machine WHERE serial < {count}"))

    session.run(rf"""
        CREATE TABLE twin (LIKE signalbox.copied INCLUDING ALL);
        \copy signalbox.copied TO '{lab.folder}/copied.tsv'""")
    return Cost(count, ours, lab.total(lambda: session.run(rf"\copy twin FROM '{lab.folder}/copied.tsv'"), postgres))
