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
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"signalbox/core/client"
	devservices "signalbox/deploy/dev"
	"signalbox/simulator/load/local"
)

// site is one kind of site, deployed once with each build. Its methods do the same to both deployments, so that they
// get identical messages, including the timestamps.
type site struct {
	t        *testing.T
	name     string
	builds   [2]string // folders of programs: old, new
	accepted map[string]correction

	sides       [2]*deployment
	values      map[string]string // of the new build, by the key of the observation
	differences map[string]string // by the key of the observation
}

// deployment is a site's processes of one build.
type deployment struct {
	t        *testing.T
	label    string // "old" or "new"
	programs string
	dir      string
	addr     string
	node     *process // signalbox-core, or signalbox up
	gateways map[string]*gateway
	outputs  *devservices.Broker // of the MQTT sink
	phone    *webhook
}

// gateway is an agent with its devices' broker.
type gateway struct {
	agent   *process    // nil within signalbox up
	link    *local.Link // to the core; nil within signalbox up
	broker  *devservices.Broker
	devices paho.Client
}

// both runs a step on the two deployments at the same time.
func (s *site) both(step func(*deployment)) {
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

// prepare copies the site's files, and writes core.yaml. In settings, SIDE stands for "old" or "new", and DIR for the
// folder of the deployment.
func (s *site) prepare(retainedTables, settings string) {
	t := s.t
	t.Helper()
	for i, label := range []string{"old", "new"} {
		d := &deployment{t: t, label: label, programs: s.builds[i], dir: t.TempDir(), gateways: map[string]*gateway{}}
		d.addr, d.outputs, d.phone = devservices.FreeAddress(t), devservices.Mosquitto(t), newWebhook(t)
		if err := os.CopyFS(d.path("site"), os.DirFS(filepath.Join("testdata/comparison", s.name))); err != nil {
			t.Fatal(err)
		}
		d.write("site/core.yaml", fmt.Sprintf("listen: %s\nmqtt: {brokers: [%q], tables: [%s]}\n%s",
			d.addr, d.outputs.URL, retainedTables, strings.NewReplacer("SIDE", label, "DIR", d.dir).Replace(settings)))
		d.write("site/receivers.yaml", fmt.Sprintf("receivers: [{name: phone, url: %q, wait: 0s}]\n", d.phone.url))
		s.sides[i] = d
	}
}

// startUp runs the site with signalbox up. Its one agent has the name of the site.
func (s *site) startUp(retainedTables string) {
	s.t.Helper()
	s.prepare(retainedTables, "")
	s.both(func(d *deployment) {
		d.write("site/edge.yaml", d.addGateway(s.name))
		d.node = d.start("up", "signalbox", "up", d.path("site"))
		d.awaitAgent(s.name)
	})
}

// startCore runs the site with a node and separate agents.
func (s *site) startCore(retainedTables, settings string, agents ...string) {
	s.t.Helper()
	s.prepare(retainedTables, settings)
	s.both(func(d *deployment) {
		d.node = d.start("core", "signalbox-core", "--config", d.path("site/core.yaml"), "--data-dir", d.path("core"))
		d.awaitNode()
		if status, out := d.cli("apply", "site/pipeline.sql", "site/rules.yaml", "site/receivers.yaml"); status != 0 {
			d.t.Fatalf("%s build: apply: %s", d.label, out)
		}
		for _, name := range agents {
			config := d.write(name+".yaml", d.addGateway(name))
			g := d.gateways[name]
			g.link = &local.Link{Nodes: []string{d.addr}}
			g.agent = d.start(name, "signalbox-edge",
				"--config", config, "--core", relay(d.t, g.link), "--data-dir", d.path(name))
			d.awaitAgent(name)
		}
	})
}

// addGateway starts a broker for devices, and returns the configuration of its agent.
func (d *deployment) addGateway(name string) string {
	g := &gateway{broker: devservices.Mosquitto(d.t)}
	g.connect(d.t)
	d.gateways[name] = g
	return fmt.Sprintf("agent: %s\ncore: [%q]\nhttp: ''\nmax_backoff: 1s\nmqtt: {brokers: [%q], max_backoff: 1s}\n%s",
		name, d.addr, g.broker.URL, d.read("site/edge.yaml"))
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

// cli runs signalbox in the folder of the deployment.
func (d *deployment) cli(args ...string) (status int, output string) {
	ctx, cancel := context.WithTimeout(d.t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(d.programs, "signalbox"), args...)
	cmd.Args, cmd.Dir = append(cmd.Args, "--core", d.addr), d.dir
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
	s.both(func(d *deployment) { d.awaitTrue(fmt.Sprintf(format, args...)) })
}

// awaitNotified waits for a notification that every build must send.
func (s *site) awaitNotified(rule, device, status string) {
	s.t.Helper()
	s.both(func(d *deployment) {
		eventually(d.t, "a notification of the "+d.label+" build", func(context.Context) error {
			if _, found := d.phone.first(rule, device, status); !found {
				return fmt.Errorf("%s is not %s for %s", rule, status, device)
			}
			return nil
		})
	})
}

// awaitSinks waits until the sinks have taken everything. A sink that failed may pause before it tries again.
func (s *site) awaitSinks() {
	s.t.Helper()
	s.both(func(d *deployment) {
		eventually(d.t, "the sinks of the "+d.label+" build", func(ctx context.Context) error {
			status, err := client.New(d.addr).Status(ctx)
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
	s.both(func(d *deployment) { d.write(name, text) })
}

// edit replaces a text in the site's pipeline.sql.
func (s *site) edit(from, to string) {
	s.t.Helper()
	s.both(func(d *deployment) {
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
	var statuses [2]int
	var outputs [2]string
	var running sync.WaitGroup
	for i, d := range s.sides {
		running.Go(func() { statuses[i], outputs[i] = d.cli(args...) })
	}
	running.Wait()
	key := s.name + "/status of " + name
	s.values[key] = brief(statuses[1])
	if err := judge(key, statuses[0], statuses[1], s.accepted); err != nil {
		s.record(map[string]string{key: fmt.Sprintf("%v\nold output: %s\nnew output: %s", err, outputs[0], outputs[1])})
	}
}

// stopNode ends the node with SIGTERM or SIGKILL.
func (s *site) stopNode(signal syscall.Signal) {
	s.both(func(d *deployment) { d.node.signal(signal) })
}

func (s *site) startNode() {
	s.t.Helper()
	s.both(func(d *deployment) {
		d.node.start()
		d.awaitNode()
	})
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

func (w *webhook) of(rule string) (alerts []notified) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.alerts {
		if a.Labels["alertname"] == rule {
			alerts = append(alerts, a)
		}
	}
	return alerts
}

func (w *webhook) first(rule, device, status string) (alert notified, found bool) {
	for _, a := range w.of(rule) {
		if a.Labels["id"] == device && a.Status == status {
			return a, true
		}
	}
	return notified{}, false
}
