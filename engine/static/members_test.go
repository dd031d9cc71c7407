package static

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"signalbox/engine/column"
)

func TestSplittingObjectsEqualsUnmarshal(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	pick := func(list ...string) string { return list[rng.IntN(len(list))] }
	texts := []string{`"a"`, `"b"`, `""`, `"\u0061"`, `"é\n"`, "\"\xff\"", `"\ud800"`}

	var splitter objectSplitter
	valid := 0
	for range 20_000 {
		members := make([]string, rng.IntN(4))
		for i := range members {
			members[i] = pick(texts...) + pick(":", " : ") + pick(pick(texts...), "null", "-1.5e3", `{"a": [1, {}]}`)
		}
		object := []byte(pick("", " ") + "{" + strings.Join(members, pick(",", " ,\t")) + "}" + pick("", "\r"))
		if rng.IntN(2) == 0 {
			at := rng.IntN(len(object))
			object = slices.Replace(object, at, at+rng.IntN(2), []byte(pick("", ",", "}", "]", "{}", "1", `"`))...)
		}

		var want map[string]json.RawMessage
		wantErr := json.Unmarshal(object, &want)
		list, err := splitter.split(object)
		if fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Fatalf("%q: the error is %v, want %v", object, err, wantErr)
		}
		if err != nil {
			continue
		}

		valid++
		got := map[string]string{}
		for _, m := range list {
			got[unquote(m.name)] = m.value
		}
		if !maps.EqualFunc(got, want, func(g string, w json.RawMessage) bool { return g == string(w) }) {
			t.Fatalf("%q: got %q, want %q", object, got, want)
		}
	}

	if valid < 10_000 || valid > 19_000 {
		t.Errorf("%d of the objects were valid, want a mixture", valid)
	}
}

func TestStrictReadingFirstChangesNoRowOrError(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	schema := &column.Schema{Time: -1, Fields: []column.Field{{Name: "a", Type: column.Of(column.String)}}}
	pieces := []string{`{"a": 1}`, `{"a": "x"}`, "{\"a\":\n2}", "{}", "\n", "\n", "\n", " ", `{"a": NaN}`, "// note\n", `{"a": `, "]", "7", "null"}

	for range 2000 {
		array := rng.IntN(2) == 0
		var parts []string
		for range rng.IntN(8) {
			part := pieces[rng.IntN(1+rng.IntN(len(pieces)))]
			if array && part[0] == '{' && slices.ContainsFunc(parts, func(p string) bool { return p[0] == '{' }) {
				parts = append(parts, []string{",", ",\n", "\n,"}[rng.IntN(3)])
			}
			parts = append(parts, part)
		}
		text := strings.Join(parts, "")
		if array {
			text = "[" + text + "]"
		}

		r := newReader(Text(text), schema, Options{})
		r.array = array
		read := func(each func(io.Reader, func(int) error) error) string {
			var rows []string
			err := each(iotest.HalfReader(strings.NewReader(text)), func(line int) error {
				rows = append(rows, fmt.Sprint(line, r.cells))
				return nil
			})
			return fmt.Sprint(rows, err)
		}
		want := read(r.eachLenientJSON)
		if got := read(r.eachJSON); got != want {
			t.Fatalf("%q: got %s, want %s", text, got, want)
		}
	}
}
