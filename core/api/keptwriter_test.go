package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
	"signalbox/engine/column"
)

// stalledClient reads nothing until its context ends.
type stalledClient struct {
	http.ResponseWriter
	ctx context.Context
}

func (s stalledClient) Write([]byte) (int, error) {
	<-s.ctx.Done()
	return 0, s.ctx.Err()
}

func TestAStalledClientHoldsNoQuerySlot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		state := asked{answer: func(context.Context, engine.QueryLimits) (*column.Batch, error) { return numbers(50_000), nil }}
		h := server(NewQueries(state, QueryLimits{Concurrent: 1, Timeout: time.Minute})).Handler()
		r := httptest.NewRequest("GET", "http://127.0.0.1/v1/query?q=SELECT+1", nil)
		go h.ServeHTTP(stalledClient{httptest.NewRecorder(), t.Context()}, r)
		synctest.Wait()
		if w := ask(h, t.Context()); w.Code != http.StatusOK {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	})
}
