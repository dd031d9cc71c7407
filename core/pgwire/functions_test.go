package pgwire_test

import (
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"signalbox/core/pgwire/internal/dialect"
	"signalbox/engine/agg"
	"signalbox/engine/expr"
)

// samples are arguments by parameter name, or else by type, separated by semicolons. The first is the typical one.
var samples = map[string]string{
	"bool": "true;false", "int4": "2;1;0;-1;7;-3;30", "int8": "3;12;0;-5;100", "oid": "4000000",
	"float8": "0.5;2.5;-1.5;0;1;3.49;1234.5678", "numeric": "2.5;-1.255;0;7;19.999;0.04",
	"text":  `'P-01 north, Mill road';'';'  ab ';'élan à b';'o''neil\x';'aXbXXc';'select';E'a\nb'`,
	"bytea": `'abc';'';'\x00ff10'`, "text[]": "'{a,b}';'{}';'{0}';'{c,-1}'",
	"date": "'2026-03-29';'2024-02-29';'2027-01-01';'1969-12-31';'2026-01-31'", "time": "'08:05:09.25';'00:00';'23:59:59'",
	"timestamp":   "'2026-03-28 12:00:07.125';'2026-03-29 02:30';'2026-10-25 02:30';'2000-12-31 23:59:59.999999'",
	"timestamptz": "'2026-03-28 02:30:07.125';'2026-03-01';'2026-10-25 00:30Z';'2026-10-25 01:30Z';'2024-12-30 23:30Z';'1969-01-31 13:00'",
	"interval":    "'1 day';'24 hours';'1 month';'-90 minutes';'1 year 2 mons -3 days 04:05:06.5';'45 days 50 hours'",
	"json":        `'{"c": [1, "x"], "a": {"b": null}, "long": "q\"é"}';'[1, "two", null, {"a":2.50}]';'"s"';'null';'[]';'1'`,

	"anyint": "6;0::int8;-3::int2", "anynumber": "12.345;-0.5::float8;7;0;1234567.891::float8;-42::int8;0.07;99.995",
	"anyelement": "2;7;0", "anyarray": "ARRAY[2,7,2];ARRAY[NULL,2];'{}'::int[]",
	"any": `'a"b'::text;1.50;true;1e20::float8;timestamptz '2026-07-01';interval '36 hours';ARRAY[1,2];'{"a": 1}'::json;date '2026-01-02'`,

	"part": "'P-';'';' ';'X';'ba';'%b%'", "code": "65;122", "count": "2;1;3", "delimiter": "', ';''",
	"pattern": `'P-(\d+)';'X*';'\s+';'^.';'a|ab';'(\w)(x)?';'a.b';'';'\yM.*?l'`, "flags": "'';'i'", "options": "'g';'';'gi'",
	"replacement": `'<\1>';'$1';'\&\\';''`, "template": "'x';'%s';'%I %L %%';'%2$s|%1$-8s|';'%5s';'%d'",
	"encoding": "'hex';'base64';'rot13'", "encoded": "'61626364';'';'!'", "fraction": "0.5;0;0.9;ARRAY[0.25,1]",
	"unit": "'day';'hour';'week';'MONTH';'quarter';'year';'mins';'milliseconds';'decade';'century';'5 minutes'",
	"field": "'epoch';'hour';'day';'dow';'isodow';'doy';'week';'isoyear';'month';'quarter';'year';'second';'minute';" +
		"'milliseconds';'microseconds';'century';'decade';'timezone';'timezone_hour';'none'",
	"zone": "'America/New_York';'utc';'asia/kolkata';'CET';'+02';'UTC-3';'Mars'", "timezone": "'Asia/Tokyo';'+02'",
	"year": "2026;2024;0", "moment": "'2026-03-28 23:30Z';'2026-01-01'", "low": "0;5", "high": "4;0;-2",
	"start": "'2026-03-28';'2026-01-31'", "stop": "'2026-04-01';'2026-03-25'", "step": "'1 day';'24 hours';'1 month';'-1 day';'0'",
	"layout": `'YYYY-MM-dd HH24:MI:SS';'HH12 AM p.m. MS US FF2 SSSS';'FMDD FMMM FMHH24"h" DDD';'';'IYYY-IW-ID IDDD WW W D CC J Day';` +
		`'Month MONTH mon Dy day FMDay TMMonth RM Q';'TZ tz OF TZH:TZM';'DDth Y,YYY YY BC';'HH24h MIm'`,
	"picture": `'990.00';'FM999.99';'9G999G999D9';'FM990.09';'S999';'999S';'0999MI';'999PR';'99.9 "km"';'SG9';'.99';'FM00';'9.';'999%'`,
	"written": "'28.03.2026 12:05';'1.2.2024';'31.02.2026 00:00';'x'", "input_layout": "'DD.MM.YYYY HH24:MI';'dd-mm-yyyy hh:mi'",
	"digits": "'12.50';'34.00'", "input_picture": "'99.99';'99D99'", "key text": "'a';'c';'long';'1'", "key any": "'a'::text;5",
	"row": "(SELECT r FROM (SELECT 1 a, NULL::text b) r)", "relation": `'trips';'public."bus"';'Nothing'`, "schema": "'public';'no'",
	"type text": "'int8';'text[]';'double precision';'no'", "type oid": "1700;20;1009;1", "modifier": "-1",
	"setting": "'TimeZone';'no.such'", "custom": "'my.setting'", "bytes": "20000;10239;-10485760;5000000000000",
	"sorted interval": "'1 day';'-90 minutes';'3 hours'",
	"column":          "'speed'", "role": "current_user", "object": "1::oid", "privilege": "'USAGE';'SELECT';'CONNECT';'EXECUTE'",
}

func samplesOf(p dialect.Param) (out []string) {
	if p.Name == "tree" { // pg_node_tree has no literals
		return []string{"NULL"}
	}
	for _, key := range []string{p.Name + " " + p.Type, p.Name, strings.TrimSuffix(p.Type, "b")} {
		if out == nil && samples[key] != "" {
			out = strings.Split(samples[key], ";")
		}
	}
	for i := range out {
		if !strings.HasPrefix(p.Type, "any") {
			out[i] = "(" + out[i] + ")::" + p.Type
		}
	}
	return out
}

// callOf writes a query that calls f. Values come from a sub-query if asColumns, so that they are not constants.
func callOf(f dialect.Function, args []string, asColumns bool) string {
	args, from := slices.Clone(args), ""
	if asColumns && len(args) > 0 {
		var names []string
		for i := range args {
			names = append(names, fmt.Sprint("c", i))
		}
		from, args = fmt.Sprintf("(SELECT %s LIMIT 1) v(%s)", strings.Join(args, ", "), strings.Join(names, ", ")), names
	}
	call := `"` + f.Name + `"(` + strings.Join(args, ", ") + ")"
	keywords := "current_timestamp localtimestamp current_date localtime current_catalog user current_role"
	switch {
	case !strings.ContainsAny(f.Name, "abcdefghijklmnopqrstuvwxyz"):
		call = "(" + strings.Join(args, ") "+f.Name+" (") + ")"
	case f.Name == "position":
		call = "position(" + strings.Join(args, " IN ") + ")"
	case len(args) == 0 && slices.Contains(strings.Fields(keywords), f.Name):
		call = f.Name
	case f.Kind == dialect.Set:
		return "SELECT s.* FROM " + strings.TrimPrefix(from+", ", ", ") + call + " s"
	case f.Kind == dialect.OrderedSet && len(args) > 0:
		last := len(args) - 1
		call = fmt.Sprintf("%s(%s) WITHIN GROUP (ORDER BY %s)", f.Name, strings.Join(args[:last], ", "), args[last])
	case f.Kind == dialect.Window:
		call += " OVER (ORDER BY n)"
	}
	if f.Kind >= dialect.Aggregate {
		from = "generate_series(1, 5) n"
	}
	return strings.TrimSuffix("SELECT "+call+" FROM "+from, " FROM ")
}

// outcome is the last result of a text, or its error.
type outcome struct {
	types []uint32
	rows  [][][]byte
	err   *pgconn.PgError
}

func (o outcome) String() string {
	if o.err != nil {
		return o.err.Error()
	}
	return fmt.Sprintf("%v %.300s", o.types, fmt.Sprintf("%q", o.rows))
}

func run(t testing.TB, c *pgx.Conn, query string) (o outcome) {
	t.Helper()
	all, err := c.PgConn().Exec(t.Context(), query).ReadAll()
	if err != nil {
		if !errors.As(err, &o.err) || o.err.Code == "XX000" {
			t.Fatalf("%s\n%v", query, err)
		}
		return o
	}
	last := all[len(all)-1]
	for _, f := range last.FieldDescriptions {
		o.types = append(o.types, family(f.DataTypeOID))
	}
	o.rows = last.Rows
	return o
}

const integers, fractions = 20, 701

// family joins the types that differ only in width: integers, float and numeric, kinds of string, and their arrays.
func family(oid uint32) uint32 {
	for _, same := range [][]uint32{{integers, 21, 23, 26}, {fractions, 700, 1700}, {25, 18, 19, 1043, 869, 2278}, {1009, 1003}} {
		if slices.Contains(same, oid) {
			return same[0]
		}
	}
	return oid
}

func (o outcome) equals(want outcome) bool {
	if o.err != nil || want.err != nil {
		return o.err != nil && want.err != nil
	}
	return slices.Equal(o.types, want.types) && slices.EqualFunc(o.rows, want.rows, func(a, b [][]byte) bool {
		for i := range a {
			x, err := strconv.ParseFloat(string(a[i]), 64)
			y, err2 := strconv.ParseFloat(string(b[i]), 64)
			near := o.types[i] == fractions && err == nil && err2 == nil && math.Abs(x-y) <= 1e-11*max(1e-3, math.Abs(y))
			if !near && (string(a[i]) != string(b[i]) || (a[i] == nil) != (b[i] == nil)) {
				return false
			}
		}
		return true
	})
}

// compareFunctions calls every entry of the function table with typical, NULL and wrong arguments.
func compareFunctions(t *testing.T, ours, real *pgx.Conn) {
	declared, calls := map[string]bool{}, 0
	for _, f := range dialect.Functions() {
		declared[f.Name] = true
		valid, wrong := callsOf(f)
		calls += len(valid) + len(wrong)
		for _, q := range wrong {
			if strings.HasPrefix(q, `SELECT "reverse"(ARRAY`) || strings.HasPrefix(q, `SELECT "count"('`) {
				continue // the engine reverses arrays, and counts several columns
			}
			if got := run(t, ours, q); got.err == nil && !got.equals(run(t, real, q)) {
				t.Errorf("%s\nis answered: %v", q, got)
			}
		}
		answered := false
		for _, q := range valid {
			got, want := run(t, ours, q), run(t, real, q)
			answered = answered || got.err == nil && want.err == nil
			if f.Origin == dialect.Extension || f.Origin == dialect.Server && want.err != nil {
				continue // the values of extensions are compared in testdata/dialect.sql
			}
			if f.Origin == dialect.Server {
				got.rows, want.rows = nil, nil
			}
			if answered = answered || !got.equals(want); !got.equals(want) {
				t.Errorf("%s\ngot  %v\nwant %v", q, got, want)
				break
			}
		}
		if !answered && f.Origin != dialect.Extension {
			t.Errorf("%v: no sample was answered, such as %s\n%v", f, valid[0], run(t, real, valid[0]))
		}
	}
	t.Logf("%d names, %d overloads, %d calls", len(declared), len(dialect.Functions()), calls)
	for _, row := range run(t, real, "SELECT DISTINCT proname FROM pg_proc").rows {
		name := string(row[0])
		if declared[name] || !expr.Exists(name) && !agg.Exists(name) {
			continue
		}
		if o := run(t, ours, `SELECT "`+name+`"()`); o.err == nil || o.err.Code != "0A000" { // the engine knows some only to refuse them
			t.Errorf("PostgreSQL's %s falls through to the engine's function; declare it in internal/dialect", name)
		}
	}
}

// callsOf varies one argument at a time, and then all of them at random.
func callsOf(f dialect.Function) (valid, wrong []string) {
	params := f.Params
	if f.Variadic {
		params = append(slices.Clone(params), params[len(params)-1], params[len(params)-1])
	}
	var typical []string
	var choices [][]string
	for _, p := range params {
		values := samplesOf(p)
		constant := f.Kind >= dialect.Aggregate && slices.Contains([]string{"count", "delimiter", "fraction"}, p.Name)
		if f.Kind >= dialect.Aggregate && !constant && p.Type != "any" { // a value that differs from row to row
			values = append(values, "(ARRAY["+strings.Join(values, ", ")+"])[n]")
		}
		if !constant && values[0] != "NULL" {
			values = append(values, "CASE WHEN false THEN "+values[0]+" END")
		}
		typical, choices = append(typical, values[0]), append(choices, values)
	}
	with := func(i int, value string) []string { return slices.Replace(slices.Clone(typical), i, i+1, value) }
	valid = append(valid, callOf(f, typical, false))
	for i, p := range params {
		for _, value := range choices[i][1:] {
			valid = append(valid, callOf(f, with(i, value), false))
		}
		if p.Default != "" {
			valid = append(valid, callOf(f, typical[:i], false))
		}
		if p.Type != "any" {
			wrong = append(wrong, callOf(f, with(i, "ARRAY[true]"), false))
		}
	}
	seed := fnv.New64()
	_, _ = seed.Write([]byte(f.String()))
	r := rand.New(rand.NewPCG(seed.Sum64(), 1))
	needsConstants := f.Kind >= dialect.Aggregate || slices.Contains([]string{"set_config", "to_number", "pg_get_expr"}, f.Name)
	for range *randomCalls * min(len(params), 2) {
		var args []string
		for _, values := range choices {
			args = append(args, values[r.IntN(len(values))])
		}
		valid = append(valid, callOf(f, args, !needsConstants))
	}
	if f.Origin == dialect.Extension {
		wrong = nil
	}
	if len(params) > 0 {
		wrong = append(wrong, callOf(f, nil, false))
	}
	return valid, append(wrong, callOf(f, append(typical, "true", "true", "true"), false))
}

func TestFunctionsAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/postgres.md")
	if err != nil {
		t.Fatal(err)
	}
	words := strings.FieldsFunc(string(page), func(c rune) bool { return strings.ContainsRune(" `(\n", c) })
	ofCatalog := regexp.MustCompile(`^(_?pg|has|inet|txid)_|_description$`)
	for _, f := range dialect.Functions() {
		listed := slices.Contains(words, f.Name) || slices.Contains(words, strings.Replace(f.Name, "jsonb", "json", 1))
		if !listed && !ofCatalog.MatchString(f.Name) {
			t.Error("docs/postgres.md lacks", f.Name)
		}
	}
}
