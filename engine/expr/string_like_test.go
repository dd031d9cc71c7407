package expr

import (
	"math/rand"
	"testing"
)

// randomText joins up to most random pieces.
func randomText(rng *rand.Rand, most int, pieces ...string) (text string) {
	for range rng.Intn(most + 1) {
		text += pieces[rng.Intn(len(pieces))]
	}
	return text
}

func TestLikeEqualsItsRegularExpression(t *testing.T) {
	rng := rand.New(rand.NewSource(1))
	searched := 0
	for range 3000 {
		text := randomText(rng, 5, "a", "a", "b", "é", "%", "%", "%", `\%`, `\_`, "_", "\xc3", "\uFFFD")
		p, err := compileLike(text, '\\', false)
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}

		for range 30 {
			s := randomText(rng, 6, "a", "a", "a", "b", "é", "%", "_", "\n", "\xc3", "\xa9", "\uFFFD")
			want := p.MatchString(s)
			if got := p.matches(s); got != want {
				t.Fatalf("%q LIKE %q is %v, want %v", s, text, got, want)
			}
			if want && len(p.literals) > 2 {
				searched++
			}
		}
	}

	if searched < 1000 {
		t.Errorf("only %d matches were found by a substring search", searched)
	}
}
