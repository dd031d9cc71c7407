package text_test

import (
	"testing"

	"signalbox/engine/column/text"
)

func TestVisible(t *testing.T) {
	for in, want := range map[string]string{
		"bus 1 – Töölö 🚌": "bus 1 – Töölö 🚌", "a\nb\tc\r": `a\nb\tc\x0d`, "\x1b]0;owned\x07": `\x1b]0;owned\x07`, "\u009b31m": `\x9b31m`, "abc\u202egnp.exe": `abc\u202egnp.exe`, "": "",
	} {
		if got := text.Visible(in); got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
}
