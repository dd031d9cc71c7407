# shellcheck shell=bash
# All receivers that the guide applies post to this server.
python3 -c '
from http.server import BaseHTTPRequestHandler, HTTPServer
class Hook(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(204)
        self.end_headers()
HTTPServer(("127.0.0.1", 8080), Hook).serve_forever()' >hook.log 2>&1 &
retry curl -fsS -d '{}' http://127.0.0.1:8080/
start_broker
start_core
mkdir -p data/secrets
for name in chat night-shift manager office app watchdog; do
  echo "http://127.0.0.1:8080/$name" >"data/secrets/$name.url"
done
cat >bus.sql <<'END'
CREATE STREAM bus (time TIMESTAMP, bus_id STRING, route STRING, door STRING, passengers BIGINT, capacity BIGINT, speed DOUBLE)
OPTIONS (key 'bus_id');
END
signalbox apply --yes bus.sql deploy/freezers/pipeline.sql
cat >agent.yaml <<'END'
mqtt: {brokers: ["tcp://127.0.0.1:1883"]}
mappings: [{topic: fleet/+/telemetry}]
END
start_agent depot --config agent.yaml

# The leader adds the built-in rules shortly after its start. Until then, this command fails.
retry signalbox alerts silence SiteOffline --for 1s
