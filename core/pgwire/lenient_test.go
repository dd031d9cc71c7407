package pgwire_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"signalbox/core/pgwire/internal/dialect"
)

const oneOfEachType = ` FROM (SELECT 407 AS n, 2.75::float8 AS v, '3' || bus_id AS s, '2' || left(bus_id, 0) AS digits,
	time AS t, bus_id::bytea AS raw FROM trips ORDER BY time LIMIT 1) AS one`

// The answers are those of release 0.2.0.
func TestCallsWithImplicitCasts(t *testing.T) {
	c := must(t, start(t, true, nil), "")
	for call, want := range map[string]string{
		"lpad(n, 5, '0')": "00407", "length(n)": "3", "substr(n, -2)": "07", "strpos(n, '7')": "3",
		"left(t, 7)": "2026-01", "ceil(v, 1)": "2.8", "abs(digits)": "2", "sum(digits)": "2",
		"array_length(ARRAY[n, n])": "2", "decode(n, 407, 'a', 'b')": "a", "encode(s, 'hex')": "33623030",
		"t - (digits || '025-12-31')": "1 day",
		"string_agg(n, ',')":          "407", "string_agg(s)": "3b00", "count(n, s)": "1",
		"regexp_replace(n, '0', '-')": "4-7", "n ~ '^4'": "t", "log(digits || '0') > 1.4": "f",
		"extract(dayofweek FROM t)": "5", "extract(dow_iso FROM t)": "4", "extract(yearofweek FROM t)": "2026",
		"date_trunc('MM', t + interval '3 days')": "2026-01-01 00:00:00+00",
		"first_value(n, true) OVER (ORDER BY t)":  "407",
		"(v * 1e23)::numeric":                     "275000000000000000000000",
	} {
		if got := run(t, c, "SELECT "+call+oneOfEachType); got.err != nil || string(got.rows[0][0]) != want {
			t.Errorf("%s: %v, want %s", call, got, want)
		}
	}
}

// compareOtherTypes calls each function with types that it does not declare. Where both servers answer, they agree.
func compareOtherTypes(t *testing.T, ours, real *pgx.Conn) {
	seen, compared := map[string]bool{}, 0
	for _, f := range dialect.Functions() {
		readsCatalog := len(f.Params) > 0 && f.Params[0].Type == "oid"
		scalar := f.Origin == dialect.Postgres && f.Kind == dialect.Scalar && f.Name[0] >= 'a'
		if seen[f.Name] || readsCatalog || !scalar {
			continue
		}
		seen[f.Name] = true
		for args := range strings.SplitSeq("n;v;raw;raw, raw;raw, 2;raw, 2, 1;raw, 'UTF8';raw, raw, 2;s, s;s, 2;"+
			"s, '0', 2;s, '0', 4;s, digits, digits;s, '0', 'x', 3;s, '0', 1, 2", ";") {
			query := fmt.Sprintf("SELECT %q(%s)%s", f.Name, args, oneOfEachType)
			want := run(t, real, query)
			if want.err != nil {
				continue
			}
			compared++
			if got := run(t, ours, query); got.err == nil && !got.equals(want) {
				t.Errorf("%s(%s)\ngot  %v\nwant %v", f.Name, args, got, want)
			}
		}
	}
	if compared < 100 {
		t.Errorf("PostgreSQL answered only %d calls", compared)
	}
}

func TestTimeBucketWarnsWhereItsOriginHasMoved(t *testing.T) {
	var warnings []string
	config := must(t, start(t, true, nil), "").Config()
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { warnings = append(warnings, n.Message) }
	c, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	for _, x := range []struct {
		args, day string
		warnings  int
	}{
		{"'1 day', t", "2026-01-01", 0},
		{"'7 days', t", "2025-12-29", 1},
		{"'7 days', t, origin => '1970-01-01T00:00Z'", "2026-01-01", 0},
	} {
		warnings = nil
		got := run(t, c, "SELECT time_bucket("+x.args+")::date"+oneOfEachType)
		if got.err != nil || string(got.rows[0][0]) != x.day || len(warnings) != x.warnings {
			t.Errorf("time_bucket(%s): %v, warnings %q", x.args, got, warnings)
		}
	}
}
