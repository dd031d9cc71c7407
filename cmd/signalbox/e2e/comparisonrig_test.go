package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"signalbox/core/client/admin"
	devservices "signalbox/deploy/dev"
	"signalbox/simulator/load/local"
)

// The deployments of a site.
const (
	oldSide = iota
	newSide
	upgradedSide // runs the old build until site.install
	sideCount
)

var sideLabels = [sideCount]string{"old", "new", "upgraded"}

// site is one kind of site, deployed once for each side. Its methods do the same to all deployments, so that they get
// identical messages, including the timestamps.
type site struct {
	t         *testing.T
	name      string
	builds    [2]string // folders of programs: old, new
	accepted  map[string]correction
	attempt   string                     // "run" or "rerun"
	cassandra *devservices.CassandraNode // only of the bus site

	sharesBroker bool // devices use the broker of the MQTT sink
	gatesOutputs bool // the node reaches that broker through a brokerGate

	// upgradeStep edits pipeline.sql as the changelog says, for a build that refuses to declare it again. It may be nil.
	upgradeStep *strings.Replacer

	sides       [sideCount]*deployment
	upgraded    bool
	values      map[string]string // of the new build, by the key of the observation
	differences map[string]string // by the key of the observation
}

// deployment is a site's processes of one side.
type deployment struct {
	t        *testing.T
	label    string // see sideLabels
	programs string
	dir      string
	addr     string
	node     *process // signalbox-core, or signalbox up
	gateways map[string]*gateway
	outputs  *devservices.Broker // of the MQTT sink
	consumer *subscriber         // of outputs
	gate     *brokerGate         // in front of outputs; nil = none
	phone    *webhook

	depotToken string // see busDownloads
}

// gateway is an agent with its devices' broker.
type gateway struct {
	agent   *process    // nil within signalbox up
	link    *local.Link // to the core; nil within signalbox up
	broker  *devservices.Broker
	devices paho.Client
}

// compared leaves out the upgraded side while it still runs the old build.
func (s *site) compared() []*deployment {
	if s.upgraded {
		return s.sides[:]
	}
	return s.sides[:upgradedSide]
}

// each runs a step on all deployments at the same time.
func (s *site) each(step func(*deployment)) {
	s.t.Helper()
	var running sync.WaitGroup
	for _, d := range s.sides {
		running.Go(func() { step(d) })
	}
	running.Wait()
	if s.t.Failed() {
		s.t.FailNow()
	}
}

// prepare copies the site's files, and writes core.yaml. In settings, SIDE stands for the label of the
// deployment, and DIR for its folder.
func (s *site) prepare(retainedTables, settings string) {
	t := s.t
	t.Helper()
	programs := [sideCount]string{s.builds[oldSide], s.builds[newSide], s.builds[oldSide]}
	for i, label := range sideLabels {
		d := &deployment{t: t, label: label, programs: programs[i], dir: t.TempDir(), gateways: map[string]*gateway{}}
		d.addr, d.outputs, d.phone = devservices.FreeAddress(t), devservices.Mosquitto(t), newWebhook(t)
		d.consumer = subscribeToAll(t, d.outputs)
		outputs := d.outputs.URL
		if s.gatesOutputs {
			d.gate = newBrokerGate(t, d.outputs)
			outputs = "tcp://" + d.gate.addr
		}
		if err := os.CopyFS(d.path("site"), os.DirFS(filepath.Join("testdata/comparison", s.name))); err != nil {
			t.Fatal(err)
		}
		d.write("site/core.yaml", fmt.Sprintf("listen: %s\nmqtt: {brokers: [%q], tables: [%s]}\n%s",
			d.addr, outputs, retainedTables, strings.NewReplacer("SIDE", label, "DIR", d.dir).Replace(settings)))
		d.write("site/receivers.yaml", fmt.Sprintf("receivers: [{name: phone, url: %q, wait: 0s}]\n", d.phone.url))
		s.sides[i] = d
	}
}

// startUp runs the site with signalbox up. Its one agent has the name of the site.
func (s *site) startUp(retainedTables string) {
	s.t.Helper()
	s.prepare(retainedTables, "")
	s.each(func(d *deployment) {
		d.write("site/edge.yaml", s.addGateway(d, s.name, "site/edge.yaml"))
		d.node = d.start("up", "signalbox", "up", d.path("site"))
		d.awaitAgent(s.name)
	})
}

// startCore runs the site with a node and separate agents.
func (s *site) startCore(retainedTables, settings string, agents ...string) {
	s.t.Helper()
	s.prepare(retainedTables, settings)
	s.each(func(d *deployment) {
		d.node = d.start("core", "signalbox-core", "--config", d.path("site/core.yaml"), "--data-dir", d.path("core"))
		d.awaitNode()
		apply := []string{"apply", "site/pipeline.sql", "site/rules.yaml", "site/receivers.yaml"}
		status, out := d.cli(apply...)
		if status != 0 && s.upgradeStep != nil {
			d.write("site/pipeline.sql", s.upgradeStep.Replace(d.read("site/pipeline.sql")))
			status, out = d.cli(apply...)
		}
		if status != 0 {
			d.t.Fatalf("%s build: apply: %s", d.label, out)
		}
	})
	for _, name := range agents {
		s.startAgent(name, "site/edge.yaml")
	}
}

func (s *site) startAgent(name, mappings string) {
	s.t.Helper()
	s.each(func(d *deployment) {
		config := d.write(name+".yaml", s.addGateway(d, name, mappings))
		g := d.gateways[name]
		g.link = &local.Link{Nodes: []string{d.addr}}
		g.agent = d.start(name, "signalbox-edge",
			"--config", config, "--core", relay(d.t, g.link), "--data-dir", d.path(name))
		d.awaitAgent(name)
	})
}

// addGateway connects devices to a broker, and returns the configuration of their agent, with a file of mappings.
func (s *site) addGateway(d *deployment, name, mappings string) string {
	g := &gateway{broker: d.outputs}
	if !s.sharesBroker {
		g.broker = devservices.Mosquitto(d.t)
	}
	g.connect(d.t)
	d.gateways[name] = g
	return fmt.Sprintf("agent: %s\ncore: [%q]\nhttp: ''\nmax_backoff: 1s\nmqtt: {brokers: [%q], max_backoff: 1s}\n%s",
		name, d.addr, g.broker.URL, d.read(mappings))
}

func (g *gateway) connect(t *testing.T) {
	options := paho.NewClientOptions().AddBroker(g.broker.URL).SetClientID("devices").SetAutoReconnect(false)
	devices := paho.NewClient(options.SetKeepAlive(0))
	await(t, devices.Connect())
	t.Cleanup(func() { devices.Disconnect(0) })
	g.devices = devices
}

func (d *deployment) path(name string) string { return filepath.Join(d.dir, name) }

func (d *deployment) read(name string) string {
	text, err := os.ReadFile(d.path(name))
	if err != nil {
		d.t.Fatal(err)
	}
	return string(text)
}

func (d *deployment) write(name, text string) (path string) {
	if err := os.WriteFile(d.path(name), []byte(text), 0o600); err != nil {
		d.t.Fatal(err)
	}
	return d.path(name)
}

func (d *deployment) start(name, program string, args ...string) *process {
	p := newProcess(d.t, d.label+"-"+name, program, d.dir, args...)
	p.bin = filepath.Join(d.programs, program)
	p.start()
	return p
}

// cli runs a command against the node.
func (d *deployment) cli(args ...string) (status int, output string) {
	return d.signalbox(slices.Concat(args, []string{"--core", d.addr})...)
}

// signalbox runs that program in the folder of the deployment.
func (d *deployment) signalbox(args ...string) (status int, output string) {
	ctx, cancel := context.WithTimeout(d.t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(d.programs, "signalbox"), args...)
	cmd.Dir = d.dir
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		d.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

func (d *deployment) awaitNode() {
	eventually(d.t, "the node of the "+d.label+" build", func(ctx context.Context) error {
		if !d.node.running() {
			d.t.Fatalf("%s has ended", d.node.name)
		}
		_, err := get(ctx, "http://"+d.addr+"/readyz")
		return err
	})
}

// awaitAgent returns when the agent has subscribed, so that no message is published before.
func (d *deployment) awaitAgent(name string) {
	d.awaitNode()
	d.awaitTrue("SELECT state = 'live' AND broker_connected FROM `agents$status` WHERE agent = '" + name + "'")
}

// awaitTrue waits until a query returns one row with the one value true.
func (d *deployment) awaitTrue(query string) {
	eventually(d.t, query+" on the "+d.label+" build", func(ctx context.Context) error {
		text, err := d.query(ctx, query, "csv")
		if _, rows, _ := strings.Cut(text, "\n"); err == nil && strings.TrimSpace(rows) != "true" {
			return fmt.Errorf("it returns %q", rows)
		}
		return err
	})
}

// await waits for something that every build must reach. See awaitTrue.
func (s *site) await(format string, args ...any) {
	s.t.Helper()
	s.each(func(d *deployment) { d.awaitTrue(fmt.Sprintf(format, args...)) })
}

// awaitNotified waits for a notification that every build must send.
func (s *site) awaitNotified(rule, device, status string) {
	s.t.Helper()
	s.each(func(d *deployment) {
		eventually(d.t, "a notification of the "+d.label+" build", func(context.Context) error {
			if !d.phone.got(rule, device, status) {
				return fmt.Errorf("%s is not %s for %s", rule, status, device)
			}
			return nil
		})
	})
}

// awaitSinks waits until the sinks have taken everything. A sink that failed may pause before it tries again.
func (s *site) awaitSinks() {
	s.t.Helper()
	s.each(func(d *deployment) {
		eventually(d.t, "the sinks of the "+d.label+" build", func(ctx context.Context) error {
			status, err := admin.New(d.addr).Status(ctx)
			if err != nil {
				return err
			}
			for _, sink := range status.Sinks {
				if sink.Lag > 0 {
					return fmt.Errorf("%s is behind: %s", sink.Name, sink.LastError)
				}
			}
			return nil
		})
	})
}

// write puts a file into the folder in which commands run.
func (s *site) write(name, text string) {
	s.each(func(d *deployment) { d.write(name, text) })
}

// edit replaces a text in the site's pipeline.sql.
func (s *site) edit(from, to string) {
	s.t.Helper()
	s.each(func(d *deployment) {
		text := d.read("site/pipeline.sql")
		if !strings.Contains(text, from) {
			d.t.Fatalf("pipeline.sql lacks %q", from)
		}
		d.write("site/pipeline.sql", strings.Replace(text, from, to, 1))
	})
}

// run runs a command, and compares its exit status.
func (s *site) run(name string, args ...string) {
	s.t.Helper()
	var statuses [sideCount]any
	var outputs [sideCount]string
	var running sync.WaitGroup
	for i, d := range s.sides {
		running.Go(func() { statuses[i], outputs[i] = d.cli(args...) })
	}
	running.Wait()
	key := s.name + "/status of " + name
	s.values[key] = brief(statuses[newSide])
	if err := judge(key, statuses[:len(s.compared())], s.accepted); err != nil {
		s.record(map[string]string{key: fmt.Sprintf("%v\noutput of %v: %q", err, sideLabels, outputs)})
	}
}

// stopNode ends the node with SIGTERM or SIGKILL.
func (s *site) stopNode(signal syscall.Signal) {
	s.each(func(d *deployment) { d.node.signal(signal) })
}

func (s *site) startNode() {
	s.t.Helper()
	s.each(func(d *deployment) {
		d.node.start()
		d.awaitNode()
	})
	if s.upgraded {
		s.awaitLevel()
	}
}

// upgrade restarts all processes. The upgraded side goes on with the new build.
func (s *site) upgrade() {
	s.t.Helper()
	s.stopNode(syscall.SIGTERM)
	s.install()
	s.startNode()
}

// install gives the upgraded side the new build while the nodes are stopped, and restarts the agents of all sides.
func (s *site) install() {
	s.t.Helper()
	s.upgraded = true
	s.sides[upgradedSide].programs = s.builds[newSide]
	s.each(func(d *deployment) {
		d.node.bin = filepath.Join(d.programs, filepath.Base(d.node.bin))
		for _, g := range d.gateways {
			if g.agent != nil {
				g.agent.signal(syscall.SIGTERM)
				g.agent.bin = filepath.Join(d.programs, "signalbox-edge")
				g.agent.start()
			}
		}
	})
}

// awaitLevel waits until the upgraded side works at the feature level of the new build.
func (s *site) awaitLevel() {
	s.t.Helper()
	eventually(s.t, "the new feature level", func(ctx context.Context) error {
		want, err := admin.New(s.sides[newSide].addr).Status(ctx)
		if err != nil {
			return err
		}
		got, err := admin.New(s.sides[upgradedSide].addr).Status(ctx)
		if err == nil && got.Level != want.Level {
			return fmt.Errorf("it is %d instead of %d", got.Level, want.Level)
		}
		return err
	})
}

// replaceDisk takes a backup, and restores it into an empty data directory.
func (s *site) replaceDisk() {
	s.t.Helper()
	s.run("backup", "backup", "backups")
	s.stopNode(syscall.SIGTERM)
	s.each(func(d *deployment) {
		backups, _ := filepath.Glob(d.path("backups/*.zst")) // the pattern is well formed
		if err := os.RemoveAll(d.path("core")); err != nil {
			d.t.Fatal(err)
		}
		if status, out := d.signalbox(append([]string{"restore", "--data-dir", "core"}, backups...)...); status != 0 {
			d.t.Fatalf("%s build: restore: %s", d.label, out)
		}
	})
	s.startNode()
}

// fields are those of a JSON message. A time is sent in Unix milliseconds.
type fields map[string]any

// send publishes a message at the broker of an agent.
func (s *site) send(agent, topic string, message fields) { s.publish(agent, topic, message, false) }

func (s *site) sendRetained(agent, topic string, message fields) {
	s.publish(agent, topic, message, true)
}

func (s *site) publish(agent, topic string, message fields, retained bool) {
	s.t.Helper()
	if at, ok := message["ts"].(time.Time); ok {
		message["ts"] = at.UnixMilli()
	}
	payload, err := json.Marshal(message)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, d := range s.sides {
		token := d.gateways[agent].devices.Publish(topic, 1, retained, payload)
		if !token.WaitTimeout(patience) || token.Error() != nil {
			s.t.Fatalf("publish %s: %v", topic, token.Error())
		}
	}
}

func (s *site) sleep(d time.Duration) { pass(s.t.Context(), d) }

// repeat calls tick n times at an interval. After a stall it catches up.
func (s *site) repeat(n int, interval time.Duration, tick func(i int)) {
	begun := time.Now()
	for i := range n {
		s.sleep(time.Until(begun.Add(time.Duration(i) * interval)))
		tick(i)
	}
}

// during calls tick at an interval for as long as steps run, and returns how often.
func (s *site) during(interval time.Duration, tick func(i int), steps func()) (ticks int) {
	ctx, stop := context.WithCancel(s.t.Context())
	var ticking sync.WaitGroup
	ticking.Go(func() {
		for ; ctx.Err() == nil; pass(ctx, interval) {
			tick(ticks)
			ticks++
		}
	})
	defer ticking.Wait()
	defer stop()
	steps()
	return
}

// webhook is a receiver that keeps the alerts it gets.
type webhook struct {
	url    string
	mu     sync.Mutex
	alerts []notified
}

// notified is one alert of a notification.
type notified struct {
	Status      string
	Value       string
	Labels      map[string]string
	Annotations map[string]string
}

func newWebhook(t *testing.T) *webhook {
	w := &webhook{}
	server := httptest.NewServer(http.HandlerFunc(func(reply http.ResponseWriter, r *http.Request) {
		var body struct{ Alerts []notified }
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil { // the node may have been killed
			http.Error(reply, err.Error(), http.StatusBadRequest)
			return
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.alerts = append(w.alerts, body.Alerts...)
	}))
	t.Cleanup(server.Close)
	w.url = server.URL
	return w
}

func (w *webhook) all() []notified {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.alerts)
}

func (w *webhook) of(rule string) (alerts []notified) {
	for _, a := range w.all() {
		if a.Labels["alertname"] == rule {
			alerts = append(alerts, a)
		}
	}
	return alerts
}

func (w *webhook) got(rule, device, status string) bool {
	return slices.ContainsFunc(w.of(rule), func(a notified) bool {
		return a.Labels["id"] == device && a.Status == status
	})
}
