package e2e

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	paho "github.com/eclipse/paho.mqtt.golang"

	devservices "signalbox/deploy/dev"
	"signalbox/simulator/load/local"
)

// agedSite is a cluster with everything around it: a broker, a keyspace, receivers, an endpoint, and two agents. The
// agent depot stays connected, and the agent tunnel reaches the cluster through a link that can be cut.
type agedSite struct {
	*cluster
	from     release
	keyspace string
	devices  paho.Client
	depot    *process
	tunnel   *process
	link     *local.Link
	inbox    inbox
}

// hasOutputs reports whether the site's first release has command topics and endpoints. Release 0.6.0 has
// neither, so its devices follow only the topic of the table doors.
func (s *agedSite) hasOutputs() bool { return s.from.level >= 9 }

// startAgedSite starts the nodes and agents of a release, and applies the files of testdata/aged.
func startAgedSite(t *testing.T, name string, nodes int, from release, cassandra *devservices.CassandraNode) *agedSite {
	s := &agedSite{cluster: newCluster(t, nodes), from: from, keyspace: fmt.Sprint(name, from.level)}
	s.older = from.build(t)
	broker := devservices.Mosquitto(t)
	s.connect(broker.URL)

	mux := http.NewServeMux()
	mux.HandleFunc("/hook/{receiver}", s.inbox.receiveAlerts)
	mux.HandleFunc("/alertmanager/", s.inbox.receiveAsAlertmanager)
	mux.HandleFunc("/endpoint", s.inbox.receiveRow)
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)

	settings := strings.NewReplacer("BROKER", broker.URL, "CASSANDRA", cassandra.Host, "KEYSPACE", s.keyspace, "SERVER", server.URL)
	file := func(name string) string {
		text, err := os.ReadFile(filepath.Join("testdata/aged", name))
		if err != nil {
			t.Fatal(err)
		}
		return settings.Replace(string(text))
	}
	core, tables := file("core.yaml"), file("pipeline.sql")
	if s.hasOutputs() {
		core += file("endpoints.yaml")
		tables += file("outputs.sql")
	}
	s.startCores(core)
	s.apply(s.write("pipeline.sql", tables), s.write("alerts.yaml", file("alerts.yaml")))
	s.write("escalation.yaml", file("escalation.yaml"))

	s.link = &local.Link{Nodes: s.addrs}
	behindLink := &cluster{t: t, dir: s.dir, older: s.older, addrs: []string{relay(t, s.link)}}
	s.tunnel = behindLink.agent("tunnel", broker.URL, file("tunnel.yaml"))
	s.depot = s.agent("depot", broker.URL, file("depot.yaml"))
	return s
}

// connect connects the devices, which publish readings and follow their commands.
func (s *agedSite) connect(broker string) {
	s.devices = paho.NewClient(paho.NewClientOptions().AddBroker(broker).SetKeepAlive(0))
	await(s.t, s.devices.Connect())
	s.t.Cleanup(func() { s.devices.Disconnect(0) })
	await(s.t, s.devices.SubscribeMultiple(map[string]byte{"cmnd/#": 1, "signalbox/table/#": 1}, s.inbox.receiveMessage))
}

// enterTunnel cuts the link. It restarts the agent, which would otherwise connect to a leader that it has learnt of.
func (s *agedSite) enterTunnel() {
	s.link.Cut()
	s.tunnel.signal(syscall.SIGTERM)
	s.tunnel.start()
}

// signalbox runs a command against the cluster.
func (s *agedSite) signalbox(args ...string) string {
	s.t.Helper()
	return mustRun(s.t, "signalbox", slices.Concat(args, []string{"--core", s.urls()})...)
}

// install stops a process, and gives it the program of a folder and further flags for its next start.
func install(p *process, dir string, flags ...string) {
	p.signal(syscall.SIGTERM)
	p.bin = filepath.Join(dir, filepath.Base(p.bin))
	p.args = slices.DeleteFunc(p.args, func(arg string) bool { return strings.HasPrefix(arg, "--feature-level") })
	p.args = append(p.args, flags...)
}

// awaitLevel waits until all nodes are ready and at a feature level.
func (s *agedSite) awaitLevel(level int) {
	s.t.Helper()
	for i, node := range s.one {
		eventually(s.t, fmt.Sprintf("core%d to be ready at level %d", i+1, level), func(ctx context.Context) error {
			status, err := node.Status(ctx)
			if err == nil && (!status.Ready || status.Level != level) {
				return fmt.Errorf("ready: %t, level: %d %s", status.Ready, status.Level, status.Rises)
			}
			return err
		})
	}
}

// awaitTrue waits until a query returns one row with the one value true.
func (s *agedSite) awaitTrue(query string) {
	s.t.Helper()
	eventually(s.t, query+" at "+s.keyspace, func(ctx context.Context) error {
		answer, err := s.all.QueryText(ctx, query, "csv")
		if err != nil {
			return err
		}
		if _, rows, _ := strings.Cut(string(answer.Text), "\n"); strings.TrimSpace(rows) != "true" {
			return fmt.Errorf("it returns %q", rows)
		}
		return nil
	})
}

// awaitNotified waits until a receiver has got an alert whose text contains all parts.
func (s *agedSite) awaitNotified(receiver string, parts ...string) {
	s.t.Helper()
	matches := func(d delivery) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(d.text, part) })
	}
	eventually(s.t, fmt.Sprint(receiver, " of ", s.keyspace, " to get ", parts), func(context.Context) error {
		if got := s.inbox.to("hook/" + receiver); !slices.ContainsFunc(got, matches) {
			return fmt.Errorf("it has got %d other alerts", len(got))
		}
		return nil
	})
}
