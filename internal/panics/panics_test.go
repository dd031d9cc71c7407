package panics

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestHandlerFailsLogsAndCounts(t *testing.T) {
	var log strings.Builder
	buggy := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("planted") })
	before := Process(nil).Count()
	answer := httptest.NewRecorder()
	Process(slog.New(slog.NewTextHandler(&log, nil))).Handler(buggy).ServeHTTP(answer, httptest.NewRequest("POST", "/", nil))

	if answer.Code != http.StatusInternalServerError || strings.Contains(answer.Body.String(), "planted") {
		t.Errorf("the request was answered with %d %s", answer.Code, answer.Body)
	}
	if n := Process(nil).Count() - before; n != 1 || !strings.Contains(log.String(), "planted") {
		t.Errorf("%d panics counted; log: %s", n, &log)
	}
}

func TestNodesCountSeparately(t *testing.T) {
	var failing, other Recorder
	before := Process(nil).Count()
	func() {
		defer failing.Recover("a test", nil)
		panic("planted")
	}()

	if failing.Count() != 1 || other.Count() != 0 || Process(nil).Count() != before {
		t.Errorf("the node counts %d, another %d, the process %d", failing.Count(), other.Count(), Process(nil).Count()-before)
	}
}

// The agent guards every message.
func TestRecoverDoesNotAllocate(t *testing.T) {
	if n := testing.AllocsPerRun(10, func() { defer Process(nil).Recover("a test", nil) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
