package core_test

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/core"
	"signalbox/core/api"
	"signalbox/core/fsm"
	"signalbox/core/memory"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
	"signalbox/internal/panics"
)

func TestPanicFailsOnlyItsRequest(t *testing.T) {
	c := newCluster(t, 0, nil)
	m := c.member("n0")
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	page := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("midway") {
			_, _ = io.WriteString(w, "the first half")
			_ = http.NewResponseController(w).Flush()
		}
		panic("planted")
	})
	n, err := core.New(m.cfg, core.Options{LogOutput: log, Page: func(func() []ddl.Document) http.Handler { return page }})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- n.Run(t.Context()) }()
	t.Cleanup(func() { <-done; log.Close() })
	c.poll("the node", n.IsCurrent)
	get := func(path string) (int, string, error) {
		res, err := http.Get("http://" + m.cfg.Listen + path)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		return res.StatusCode, string(body), err
	}
	if status, body, _ := get("/"); status != http.StatusInternalServerError || !strings.Contains(body, `"internal"`) {
		t.Errorf("a panic before the response: %d %s", status, body)
	}
	if _, body, err := get("/?midway"); err == nil {
		t.Errorf("a partial response looks complete: %q", body)
	}
	if _, body, _ := get("/metrics"); !strings.Contains(body, "signalbox_core_request_panics_total 2\n") {
		t.Error("the metrics do not count two panics")
	}
	text, _ := os.ReadFile(log.Name())
	if !strings.Contains(string(text), `panic while serving GET /: planted" stack="goroutine`) {
		t.Errorf("the log lacks the panic and its stack:\n%s", text)
	}
}

func TestPanicInAQueryFreesItsSlot(t *testing.T) {
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions()})
	if err != nil {
		t.Fatal(err)
	}
	queries := api.NewQueries(m, api.QueryLimits{Concurrent: 1, Timeout: time.Minute,
		Pool: &memory.Pool{Max: 1 << 20, Watch: new(memory.Watch)}})
	recorder := &panics.Recorder{Log: io.Discard}
	ctx := recorder.With(t.Context())
	buggy := engine.Dialect{Parse: func(string) (*sql.Query, error) { panic("planted") }}
	if _, err := queries.Ask(ctx, buggy, "SELECT 1"); err == nil || errcode.Of(err) != errcode.Internal || recorder.Count() != 1 {
		t.Fatalf("error %v, %d panics counted", err, recorder.Count())
	}
	answer, err := queries.Ask(ctx, engine.Dialect{}, "SELECT 1")
	if err != nil {
		t.Fatalf("the next query: %v", err)
	}
	answer.Close()
}
