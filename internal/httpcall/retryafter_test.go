package httpcall

import (
	"net/http"
	"testing"
	"time"
)

func TestRetryAfter(t *testing.T) {
	const inBody = 7 * time.Second
	for header, want := range map[string]time.Duration{
		"":                              inBody,
		"soon":                          inBody,
		"NaN":                           inBody,
		"1.5":                           1500 * time.Millisecond,
		"-3":                            0,
		"1e30":                          time.Hour,
		"Mon, 01 Mar 1999 12:05:00 GMT": 5 * time.Minute, // by the server's clock, which is wrong
		"Mon, 01 Mar 1999 11:00:00 GMT": 0,
	} {
		head := http.Header{"Retry-After": {header}, "Date": {"Mon, 01 Mar 1999 12:00:00 GMT"}}
		if got := RetryAfter(head, []byte(`{"retry_after": 7}`)); got != want {
			t.Errorf("%q: %v, want %v", header, got, want)
		}
	}
}
