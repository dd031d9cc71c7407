package lineproto

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestLines(t *testing.T) {
	want := []string{"a s=\"open\n", "b n=1i\n", "c s=\"two\nlines\" 5\r\n", "# a \"comment\n", "\n", "d,t=\" n=1\n", "e s=\""}
	var got []string
	for line := range Lines([]byte(strings.Join(want, ""))) {
		got = append(got, string(line))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDecodingLineByLineChangesNothing(t *testing.T) {
	parts := []string{"\n", "\n", "\na n=1", "\na s=\"", "\"", "\\", " ", " 5", ",s=\"x\"", "#", "\r", "="}
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		var text []byte
		for range 20 {
			text = append(text, parts[r.IntN(len(parts))]...)
		}
		whole, split := NewDecoder(DecoderOptions{}), NewDecoder(DecoderOptions{})
		whole.Append(text, 0)
		for line := range Lines(text) {
			split.Append(line, 0)
		}
		if whole.Rows() != split.Rows() || whole.Refused() != split.Refused() {
			t.Fatalf("seed %d, %q: %d rows and %d errors, but line by line %d and %d",
				seed, text, whole.Rows(), whole.Refused(), split.Rows(), split.Refused())
		}
	}
}
