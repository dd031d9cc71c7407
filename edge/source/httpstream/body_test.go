package httpstream

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	"signalbox/edge/source"
)

func TestBodies(t *testing.T) {
	long := strings.Repeat("x", maxEvent+1)
	for name, c := range map[string]struct {
		events     bool
		body, want string // kind|id|data of each message, then the losses
	}{
		"a greeting keeps the ID":  {true, "event: hello\ndata: a\n\n", "hello|5|a map[]"},
		"a ping ends its kind":     {true, "event: ping\nid: 6\n\ndata: a\n\n", "|6|a map[]"},
		"BOM, CR and CRLF":         {true, "\ufeffdata:a\r\ndata\rdata:  b\r\r", "|5|a\n\n b map[]"},
		"an ID with NUL":           {true, "id: 6\x00\ndata: a\n\nid\ndata: b\n\n", "|5|a ||b map[]"},
		"an incomplete event":      {true, "id: 6\ndata: 12\n", "map[]"},
		"an oversized event":       {true, "data: a\ndata: " + long + "\n\ndata: b\n\n", "|5|b map[too_long:1]"},
		"a field called errors":    {false, `{"errors":[]}` + "\r\n\n", `|5|{"errors":[]} map[]`},
		"oversized and half lines": {false, long + "\nv=1\nv=12", "|5|v=1 map[partial_line:1 too_long:1]"},
	} {
		s, err := open("http://127.0.0.1", map[string]string{"id": "5"}, source.Config{})
		if err != nil {
			t.Fatal(err)
		}
		got, body := "", io.MultiReader(strings.NewReader(c.body), iotest.ErrReader(io.ErrUnexpectedEOF))
		put := func(kind string, data []byte) error {
			got += fmt.Sprintf("%s|%s|%s ", kind, s.last.id, data)
			return nil
		}
		if len(c.body) < maxEvent {
			body = iotest.OneByteReader(body)
		}
		if c.events {
			err = s.readEvents(body, put)
		} else {
			err = s.readLines(body, true, put)
		}
		if got += fmt.Sprint(s.Status().Lost); got != c.want || err == nil {
			t.Errorf("%s: got %.100q and %v, want %q", name, got, err, c.want)
		}
	}
}

func TestErrorsHideTheToken(t *testing.T) {
	for _, handle := range []http.HandlerFunc{
		func(w http.ResponseWriter, r *http.Request) { http.Error(w, r.URL.String(), http.StatusForbidden) },
		func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		server := httptest.NewServer(handle)
		t.Cleanup(server.Close)
		s, err := open(server.URL+"?k=SESAME", nil, source.Config{})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.follow(t.Context()); err == nil || strings.Contains(fmt.Sprint(err, s.Status()), "SESAME") {
			t.Errorf("error %v, status %+v", err, s.Status())
		}
	}
}
