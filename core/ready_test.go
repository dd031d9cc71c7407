package core_test

import (
	"net/http"
	"strings"
	"testing"

	"signalbox/core"
	"signalbox/raftstore"
	"signalbox/sinks"
)

func (c *cluster) probe(m *member, path string, status int, text string) {
	c.t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	c.poll(path+" of "+m.cfg.NodeID+" to say "+text, func() bool {
		code, body := answerOf(c.t, client, "http://"+m.cfg.Listen+path)
		return code == status && strings.Contains(body, text)
	})
}

type slowToLoad struct {
	sinks.Sink
	loading chan struct{}
}

func (s slowToLoad) Load() error {
	s.loading <- struct{}{}
	<-s.loading
	return nil
}

func TestProbesAreAnsweredWhileDataLoads(t *testing.T) {
	c := newCluster(t, 1, nil)
	m, loading := c.members[0], make(chan struct{})
	c.stop(m)
	c.withNode = func(_ *member, n *core.Node) {
		n.WithStores(func(s raftstore.Stores) raftstore.Stores {
			loading <- struct{}{}
			<-loading
			return s
		})
	}
	c.withSinks = func(m *member) []sinks.Sink {
		return []sinks.Sink{slowToLoad{&memorySink{scope: sinks.EveryNode, own: true, place: m.place}, loading}}
	}
	c.launch(m)
	<-loading
	c.probe(m, "/healthz", http.StatusOK, "ok")
	loading <- struct{}{}
	<-loading
	defer close(loading)
	c.probe(m, "/healthz", http.StatusOK, "ok")
	c.probe(m, "/readyz", http.StatusServiceUnavailable, "loading its data")
}

func TestLostHistoryKeepsNoNodeUnready(t *testing.T) {
	c := withHistory(t, 3, "CREATE STREAM bus (time TIMESTAMP);")
	c.voters(c.members[0], "n0", "n1", "n2")
	c.stop(c.members[2])
	c.stop(c.members[1])
	c.loseHistory(c.members[0])
	c.loseHistory(c.members[1])
	c.probe(c.members[1], "/readyz", http.StatusOK, "ready") // it only repairs a file
	c.members[2].cfg.DataDir = t.TempDir()
	c.members[2].place = newPlace()
	c.start(c.members[2])
	c.probe(c.members[2], "/readyz", http.StatusOK, "ready") // no member has that file
}
