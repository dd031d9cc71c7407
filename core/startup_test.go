package core

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

func TestRequestsWaitForANodeThatLoads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate, answer := newStartupGate(), httptest.NewRecorder()
		time.AfterFunc(time.Hour, func() { gate.open(http.RedirectHandler("/", http.StatusFound)) })
		gate.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/v1/status", nil))
		if answer.Code != http.StatusFound {
			t.Errorf("the request did not reach the API: %d %s", answer.Code, answer.Body)
		}
	})
}
