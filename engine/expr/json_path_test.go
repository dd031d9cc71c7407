package expr

import (
	"math/rand"
	"strings"
	"testing"
)

// randomJSON returns a value whose objects have few names, some of them twice. A few values are malformed.
func randomJSON(rng *rand.Rand, depth int) string {
	if depth == 0 || rng.Intn(5) == 0 {
		if rng.Intn(100) == 0 {
			return []string{"01", `"\x"`, "nul", "1,"}[rng.Intn(4)]
		}
		return []string{"1", "-2.5e3", `"x"`, `'y\n'`, "true", "null"}[rng.Intn(6)]
	}

	members := make([]string, rng.Intn(4))
	isObject := rng.Intn(3) > 0
	for i := range members {
		if isObject {
			members[i] = []string{`"a":`, `"b" : `, `"\u0061":`, `"":`}[rng.Intn(4)]
		}
		members[i] += randomJSON(rng, depth-1)
	}
	if isObject {
		return "{" + strings.Join(members, ",") + "}"
	}
	return "[" + strings.Join(members, ", ") + "]"
}

func TestSkippingMembersChangesNoResult(t *testing.T) {
	rng := rand.New(rand.NewSource(1))
	found := 0
	for range 30_000 {
		text := randomJSON(rng, 4)
		pathText := "$" + randomText(rng, 3, ".a", ".a", ".b", "['a']", "[0]", "[1]", "[*]")
		path, _ := parseJSONPath(pathText)

		whole, wantValid := parseJSON(text)
		part, valid := parseJSONAlong(text, path)
		if valid != wantValid {
			t.Fatalf("%s along %s: valid is %v, want %v", text, pathText, valid, wantValid)
		}
		if !valid {
			continue
		}

		got, want := part.textAt(path), whole.textAt(path)
		if got.Null != want.Null || got.S != want.S {
			t.Fatalf("%s at %s: got %+v, want %+v", text, pathText, got, want)
		}
		if !want.Null && len(path) > 1 {
			found++
		}
	}

	if found < 500 {
		t.Errorf("only %d paths of several steps led to a value", found)
	}
}
