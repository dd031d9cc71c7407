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
	server := httptest.NewServer(Handler(slog.New(slog.NewTextHandler(&log, nil)), buggy))
	before := Count()
	if res, err := http.Post(server.URL, "text/plain", nil); err == nil {
		res.Body.Close()
		t.Errorf("the request was answered with %s", res.Status)
	}
	server.Close()
	if Count() != before+1 || !strings.Contains(log.String(), "planted") {
		t.Errorf("%d panics counted; log: %s", Count()-before, &log)
	}
}
