package dialect_test

import (
	"flag"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/pgwire/internal/dialect"
	"signalbox/engine/analyze"
	"signalbox/engine/batch"
	"signalbox/engine/expr"
)

var rounds = flag.Int("rounds", 10, "calls of each function with arbitrary arguments")

// Mutated text seldom gets past the parser. These queries always do, with arguments of any type and extreme values.
func TestArbitraryArgumentsNeverPanic(t *testing.T) {
	values := append(slices.Sorted(maps.Values(fuzzArguments)), "NULL", "''", "0", "-1", "2", "2147483647", "$1",
		"-9223372036854775808", "'NaN'::float8", "1e300", "ARRAY[]", "ARRAY[NULL]", "ARRAY[[1],NULL]", "(1, 'a')", "*",
		"map(1, 2)", "'1'::jsonb", "1::regclass", "interval '-100000 years'", "interval '1-2' year to month", "x => 1",
		"date '99999-01-01'", "ARRAY[interval '36h']", "0."+strings.Repeat("1", 38), "NULL::json", "(SELECT 1)")
	forms := []string{"# || #", "# = #", "# = ANY(#)", "# % #", "(#)[#]", "(#)[#:#]", "CASE WHEN # THEN # ELSE # END",
		"# UNION SELECT #", "# LIKE #", `"case"(#)`, `"in"()`, "(#)::time(1)", "(#)::interval", "(#)::jsonb", "(#)::text[]",
		"(#)::numeric", "time_bucket_gapfill(#, #, #, #), locf(max(#)), interpolate(max(#)) GROUP BY 1"}
	forms = slices.Repeat(forms, 5)
	for _, f := range dialect.Functions() {
		call := f.Name + "(" + strings.TrimSuffix(strings.Repeat("#, ", len(f.Params)), ", ") + ")"
		switch {
		case f.Name[0] < '_':
			call = "# " + f.Name + " #"
		case f.Kind == dialect.Window:
			call += " OVER ()"
		case f.Kind == dialect.OrderedSet:
			call = strings.Replace(call, "#, #", "0.5", 1) + " WITHIN GROUP (ORDER BY #)"
		}
		forms = append(forms, call)
	}
	for _, f := range expr.Functions() {
		forms = append(forms, f.Name+"(#)", f.Name+"(#, #)")
	}
	r, answered := rand.New(rand.NewPCG(1, 1)), 0
	for _, form := range slices.Repeat(forms, *rounds) {
		parts := strings.Split(strings.ReplaceAll(form, "#>", "\x00"), "#")
		for i := range parts[1:] {
			parts[i] += values[r.IntN(len(values))]
		}
		if answers(t, "SELECT "+strings.ReplaceAll(strings.Join(parts, ""), "\x00", "#>")) {
			answered++
		}
	}
	if answered < len(forms)**rounds/20 {
		t.Error("only", answered, "queries were answered")
	}
}

func answers(t *testing.T, text string) bool {
	defer func() {
		if p := recover(); p != nil {
			t.Errorf("%s: %v", text, p)
		}
	}()
	s := &dialect.Statement{Zone: time.FixedZone("east", 3600), Objects: func(string) []dialect.Object { return nil }}
	q, err := s.Parse(text)
	if err != nil {
		return false
	}
	p, err := analyze.AdHoc(q, anyTable{}, analyze.Options{}, s.Semantics(0), nil)
	if err != nil {
		return false
	}
	rows, err := batch.Run(p, nil, batch.Options{Strict: true})
	if err == nil && rows.Len > 0 && !rows.Cols[0].IsNull(0) {
		dialect.AppendText(nil, rows.Schema.Fields[0].Type, rows.Cols[0].Datum(0), s.Zone)
	}
	return err == nil
}
