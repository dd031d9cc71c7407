package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// configure restarts a broker with further lines in its mosquitto.conf.
func configure(t *testing.T, b *devservices.Broker, lines string) {
	t.Helper()
	b.Stop()
	if err := os.WriteFile(filepath.Join(b.Dir, "more.conf"), []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	b.Start()
}

func publishTo(t *testing.T, broker string, qos byte, topic, payload string) {
	t.Helper()
	c := paho.NewClient(paho.NewClientOptions().AddBroker(broker))
	await(t, c.Connect())
	await(t, c.Publish(topic, qos, false, payload))
	await(t, c.Unsubscribe(topic)) // the broker has read the message by then
	c.Disconnect(100)
}

// hears waits for the payloads on a topic. Repeats count once.
func (w *watcher) hears(t *testing.T, topic string, want ...string) {
	t.Helper()
	eventually(t, "the messages on "+topic, func(context.Context) error {
		var got []string
		for _, m := range w.all() {
			if m.topic == topic {
				got = append(got, string(m.payload))
			}
		}
		if !slices.Equal(slices.Compact(got), want) {
			return fmt.Errorf("%q, want %q", got, want)
		}
		return nil
	})
}

// manualBlock returns the first code block after a heading that contains a text.
func manualBlock(t *testing.T, page, heading, text string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(repository(t), "docs", page))
	_, section, _ := strings.Cut(string(content), heading+"\n")
	for _, block := range regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```$").FindAllStringSubmatch(section, -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("%s has no block with %q below %q: %v", page, text, heading, err)
	return ""
}

// TestCommandAndAlertTopics runs the examples of docs/outputs.md. The agent, the sink and the receiver log in with
// client certificates, also over WebSocket.
func TestCommandAndAlertTopics(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	broker, ca, end := devservices.Mosquitto(t), newAuthority(t, "broker"), time.Now().Add(time.Hour)
	serverCert, serverKey := ca.issue("node", "broker", net.IPv4(127, 0, 0, 1), end)
	cert, key := ca.issue("agent", "signalbox", nil, end)
	secure, web := devservices.FreePort(t), devservices.FreePort(t)
	files := fmt.Sprintf("cafile %s\ncertfile %s\nkeyfile %s\nrequire_certificate true\n", ca.path("ca.pem"), serverCert, serverKey)
	listeners := fmt.Sprintf("listener %d 127.0.0.1\n%slistener %d 127.0.0.1\nprotocol websockets\nsocket_domain ipv4\n%[2]s",
		secure, files, web)
	configure(t, broker, listeners)
	login := fmt.Sprintf("ca_file: %s, cert_file: %s, key_file: %s", ca.path("ca.pem"), cert, key)
	c := startCluster(t, 1, fmt.Sprintf("mqtt: {brokers: ['ssl://127.0.0.1:%d'], tls: {%s}}\n", secure, login))
	if err := os.CopyFS(filepath.Join(c.dir, "core1", "secrets"), os.DirFS(ca.dir)); err != nil {
		t.Fatal(err)
	}
	query := fmt.Sprintf("?ca=ca.pem&cert=%s&key=%s", filepath.Base(cert), filepath.Base(key))
	webSocket := fmt.Sprintf("wss://127.0.0.1:%d/mqtt", web)
	tables := manualBlock(t, "outputs.md", "## Command topics", "mqtt_max_age") + `
		CREATE STREAMING TABLE levels OPTIONS (mqtt_topic 'level/{room}', payload 'co2', mqtt_retain 'true') AS
		SELECT room, max_by(co2, time) AS co2 FROM STREAM air GROUP BY room;`
	alerts := regexp.MustCompile(`url: .*`).ReplaceAllLiteralString(manualBlock(t, "outputs.md", "## Alert topics", "retain"),
		fmt.Sprintf("url: mqtts://127.0.0.1:%d%s&client_id=displays", secure, query))
	alerts += fmt.Sprintf("  - {name: web, url: %q, topic: web, match: [room=none]}\n", webSocket+query)
	c.apply(c.write("air.sql", tables), c.write("air.yaml", alerts))
	c.agent("rooms", webSocket, fmt.Sprintf("mqtt: {%s}\nmappings: [{topic: in}]\nlinger: 0s\n", login))
	devices := watch(t, broker.URL, "devices", "#")
	measure := func(room string, co2 int) {
		publishTo(t, broker.URL, 1, "in", fmt.Sprintf("air,room=%s co2=%d", room, co2))
	}
	c.prints([]string{"receivers", "test", "web"}, "the broker acknowledged it")

	measure("a", 900)
	measure("b", 1200)
	devices.hears(t, "cmnd/a/POWER", "OFF")
	devices.hears(t, "cmnd/b/POWER", "ON")
	devices.hears(t, "display/b/air", "firing")

	// An edit sends no command. The condition outlasts a restart, and its remedy ends it.
	c.apply("--yes", c.write("air.sql", strings.ReplaceAll(tables, "1000", "800")))
	const unsent = "SELECT subject FROM `$conditions` WHERE code = 'command_unsent' AND message LIKE '%on cmnd/a/POWER,%'"
	c.answers(unsent, "table fans")
	c.cores[0].signal(syscall.SIGTERM)
	c.cores[0].start()
	c.answers(unsent, "table fans")
	devices.hears(t, "cmnd/a/POWER", "OFF")
	c.prints([]string{"sinks", "sync", "mqtt", "--table", "fans"}, "the sync has ended")
	devices.hears(t, "cmnd/a/POWER", "OFF", "ON")
	c.answers(unsent)

	// Messages over the broker's limit are reported, and the next ones arrive.
	configure(t, broker, "max_packet_size 1000\n"+listeners)
	long := strings.Repeat("é", 150) + strings.Repeat("%", 300)
	measure("c", 1200)
	devices.hears(t, "display/c/air", "firing")
	measure(long, 1200)
	measure("d", 1200)
	devices.hears(t, "cmnd/d/POWER", "ON")
	devices.hears(t, "display/d/air", "firing")
	const lost = "SELECT DISTINCT code FROM `$conditions` WHERE class = 'lost' ORDER BY code"
	c.answers(lost, "alert_too_large", "sink_rows_refused")

	// The broker loses its retained messages, and has its limit raised.
	broker.Stop()
	if err := os.RemoveAll(filepath.Join(broker.Dir, "data")); err != nil {
		t.Fatal(err)
	}
	broker.Start()
	configure(t, broker, listeners)
	devices = watch(t, broker.URL, "later", "#")
	devices.hears(t, "level/a", "900.0")
	devices.hears(t, "display/b/air", "firing")
	devices.hears(t, "display/"+strings.ReplaceAll(long, "%", "%25")+"/air", "firing")
}

// TestBridgedReadingsOutlastTheAgent uses the broker of docs/install.md and the bridge of docs/sources.md.
func TestBridgedReadingsOutlastTheAgent(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	remote, local := devservices.Mosquitto(t), devservices.Mosquitto(t)
	passwords := filepath.Join(remote.Dir, "passwd")
	if out, err := execOutput("mosquitto_passwd", "-c", "-b", passwords, "devices", "PASSWORD"); err != nil {
		t.Fatal(out, err)
	}
	configure(t, remote, "allow_anonymous false\npassword_file "+passwords+"\n")
	_, documented, _ := strings.Cut(manualBlock(t, "install.md", "## A broker for your devices", "END"), "passwd\nmax_")
	documented, _, _ = strings.Cut("max_"+documented, "END")
	bridge := strings.Replace(manualBlock(t, "sources.md", "", "connection lora"), "10.0.0.6:1883", remote.Addr, 1)
	configure(t, local, "queue_qos0_messages false\n"+documented+bridge)

	c := startCluster(t, 1, "")
	c.apply("CREATE STREAM meter (time TIMESTAMP, n BIGINT)")
	agent := c.agent("lora", local.URL, "mappings: [{topic: 'lora/#'}]\nlinger: 0s\n")
	arrived := watch(t, local.URL, "arrived", "lora/#")
	send := func(n int) {
		publishTo(t, "tcp://devices:PASSWORD@"+remote.Addr, 0, fmt.Sprint("lora/", n), fmt.Sprintf("meter n=%di", n))
	}
	eventually(t, "the bridge", func(context.Context) error {
		if send(0); len(arrived.all()) == 0 {
			return fmt.Errorf("nothing has arrived")
		}
		return nil
	})
	c.answers("SELECT count(*) FROM `$conditions` WHERE message LIKE '%queue_qos0_messages%'", "1")
	agent.signal(syscall.SIGTERM)
	send(1)
	arrived.hears(t, "lora/1", "meter n=1i")
	agent.start()
	c.answers("SELECT max(n) FROM meter", "1")
}
