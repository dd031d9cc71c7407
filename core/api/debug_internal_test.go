package api

import (
	"testing"
)

func TestRedactedKeepsOnlySchemeAndHost(t *testing.T) {
	for text, want := range map[string]string{
		`tcp://broker:1883`:                             `tcp://broker:1883`,
		`["ws://u:zz@h/mqtt?sig=zz", "tcp://h"]`:        `["ws://(hidden)@h/(hidden)", "tcp://h"]`,
		`"Post \"https://h/T0/zz?a=1\u0026b=zz\": EOF"`: `"Post \"https://h/(hidden)\": EOF"`,
		`http://h#zz`:                                   `http://h/(hidden)`,
		`postgres://u:z/z@h/db`:                         `postgres://(hidden)`,
		`https://h/hook@zz`:                             `https://(hidden)`,
		`smtp://u:z@z@h/?to=zz@example.com`:             `smtp://(hidden)`,
		`"it answered 404 Not Found no \"/zz\"", "x"`:   `"it answered 404 (hidden)", "x"`,
	} {
		if got := string(redacted([]byte(text))); got != want {
			t.Errorf("%s gives %s, want %s", text, got, want)
		}
	}
}
