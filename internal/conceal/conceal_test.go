package conceal

import (
	"errors"
	"io"
	"net/url"
	"testing"
)

func TestOnlySchemeAndHostArePublic(t *testing.T) {
	for address, want := range map[string][2]string{
		"tcp://broker:1883":            {"tcp://broker:1883", "tcp://broker:1883"},
		"kafka://a:9092,b:9092/":       {"kafka://a:9092,b:9092", "kafka://a:9092,b:9092/"},
		"wss://u:pw@broker/key?t=x":    {"wss://broker", "wss://(hidden)@broker/(hidden)"},
		"http://h#key":                 {"http://h", "http://h/(hidden)"},
		"http://u:p%w@host":            {"http://host", "http://(hidden)@host"},
		"http://u:12/34@host":          {"http://(hidden)", "http://(hidden)"},
		"u:pw@broker:9092":             {"broker:9092", "(hidden)@broker:9092"},
		"host/key?next=https://x/key2": {"host", "host/(hidden)"},
	} {
		if got := [2]string{Origin(address), URL(address)}; got != want {
			t.Errorf("%s is shown as %q, want %q", address, got, want)
		}
	}
}

func TestSecretsAreHiddenWhateverTheyLookLike(t *testing.T) {
	var s Secrets
	s.AddURL("https://anna:open%20sesame@host/v2/door/two%2Fparts?room=blue+moon&bare")
	s.AddHeader("Authorization", "Bearer horse")
	s.AddHeader("Content-Type", "text/plain")

	for text, want := range map[string]string{
		"no route /v2/door":                  "no route /v2/(hidden)",
		"two/parts and two%2Fparts":          "(hidden) and (hidden)",
		"room blue moon, blue+moon, bare":    "room (hidden), (hidden), (hidden)",
		"anna has not said open sesame.":     "(hidden) has not said (hidden).",
		"Basic YW5uYTpvcGVuIHNlc2FtZQ==":     "Basic (hidden)",
		"Bearer horse, horse, text/plain":    "(hidden), (hidden), text/plain",
		"moved to https://other/new?sig=abc": "moved to https://other/(hidden)",
		"an excerpt that ends in open ses":   "an excerpt that ends in (hidden)",
	} {
		if got := s.Hide(text); got != want {
			t.Errorf("%q is shown as %q, want %q", text, got, want)
		}
	}

	err := s.Error(&url.Error{Op: "Post", URL: "https://api/bot1:x/send", Err: io.EOF})
	if err.Error() != `Post "https://api/(hidden)": EOF` || !errors.Is(err, io.EOF) {
		t.Error(err)
	}
}
