package text

import (
	"cmp"
	"encoding/json"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"signalbox/engine/column"
	"signalbox/internal/civil"
)

func TestValuesAsTextJSONAndCSV(t *testing.T) {
	of, l := column.Of, func(v ...column.Datum) column.Datum { return column.Datum{L: v} }
	key, val := of(column.Int), of(column.Double)
	nested := column.StructOf(column.Field{Name: "at", Type: of(column.Timestamp)}, column.Field{Name: "xs", Type: column.ArrayOf(of(column.BigInt))})
	cases := []struct {
		t               column.Type
		d               column.Datum
		text, json, csv string // json and csv: "" = as text
	}{
		{of(column.BigInt), column.NullDatum, "NULL", "null", "-"},
		{of(column.Void), column.Datum{}, "NULL", "null", "-"},
		{of(column.Boolean), column.Bool(true), "true", "", ""},
		{of(column.TinyInt), column.I64(-128), "-128", "", ""},
		{of(column.BigInt), column.I64(math.MinInt64), "-9223372036854775808", "", ""},
		{of(column.Double), column.F64(25), "25.0", "", ""},
		{of(column.Double), column.F64(0.1), "0.1", "", ""},
		{of(column.Double), column.F64(1e16), "1e+16", "", ""},
		{of(column.Float), column.F64(float64(float32(0.1))), "0.1", "", ""},
		{of(column.Double), column.F64(math.NaN()), "NaN", `"NaN"`, ""},
		{of(column.Double), column.F64(math.Inf(-1)), "-Infinity", `"-Infinity"`, ""},
		{column.DecimalType(10, 2), column.Datum{Dec: column.Decimal128{Hi: -1, Lo: math.MaxUint64 - 4}}, "-0.05", "", ""},
		{column.DecimalType(38, 0), column.Datum{Dec: column.Decimal128{Hi: 1, Lo: 0}}, "18446744073709551616", "", ""},
		{of(column.Timestamp), column.I64(1_797_506_366_070_000), "2026-12-17T11:19:26.070000Z", `"2026-12-17T11:19:26.070000Z"`, ""},
		{of(column.Timestamp), column.I64(-1), "1969-12-31T23:59:59.999999Z", `"1969-12-31T23:59:59.999999Z"`, ""},
		{of(column.TimestampNTZ), column.I64(1), "1970-01-01T00:00:00.000001", `"1970-01-01T00:00:00.000001"`, ""},
		{of(column.TimestampNS), column.I64(-1), "1969-12-31T23:59:59.999999999Z", `"1969-12-31T23:59:59.999999999Z"`, ""},
		{of(column.Date), column.I64(-1), "1969-12-31", `"1969-12-31"`, ""},
		{of(column.IntervalDT), column.I64(93_784_500_000), "INTERVAL '1 02:03:04.5' DAY TO SECOND", `"INTERVAL '1 02:03:04.5' DAY TO SECOND"`, ""},
		{column.IntervalOf(column.FieldHour, column.FieldHour), column.I64(-7_200_000_000), "INTERVAL '-02' HOUR", `"INTERVAL '-02' HOUR"`, ""},
		{of(column.IntervalYM), column.I64(14), "INTERVAL '1-2' YEAR TO MONTH", `"INTERVAL '1-2' YEAR TO MONTH"`, ""},
		{column.CalendarInterval(), l(column.I64(1), column.I64(2), column.I64(-3_500_000)), "1 months 2 days -3.5 seconds", `"1 months 2 days -3.5 seconds"`, ""},
		{of(column.Binary), column.Str("\x00\xff"), "AP8=", `"AP8="`, ""},
		{of(column.String), column.Str("a\"\n\x01\xff€"), "a\"\n\x01\xff€", `"a\"\n\u0001�€"`, "\"a\"\"\n\x01\xff€\""},
		{of(column.String), column.Str(""), "", `""`, `""`},
		{nested, l(column.I64(0), l(column.I64(1), column.NullDatum)), `{"at":"1970-01-01T00:00:00.000000Z","xs":[1,null]}`, "", `"{""at"":""1970-01-01T00:00:00.000000Z"",""xs"":[1,null]}"`},
		{column.Type{Kind: column.Map, Key: &key, Elem: &val}, l(column.I64(1), column.F64(2.5), column.I64(2), column.F64(3)), `{"1":2.5,"2":3.0}`, "", `"{""1"":2.5,""2"":3.0}"`},
	}
	for _, c := range cases {
		if got := Of(c.t, c.d); got != c.text {
			t.Errorf("text of %s: %q, want %q", c.t, got, c.text)
		}
		if got := AppendJSON(nil, c.t, c.d); string(got) != cmp.Or(c.json, c.text) || !json.Valid(got) {
			t.Errorf("JSON of %s: %s, want %s", c.t, got, cmp.Or(c.json, c.text))
		}
		if got := string(AppendCSV(nil, c.t, c.d)); got != strings.TrimPrefix(cmp.Or(c.csv, c.text), "-") && got != c.text {
			t.Errorf("CSV of %s: %s, want %s", c.t, got, cmp.Or(c.csv, c.text))
		}
	}
}

func TestRefusedRowsAreShort(t *testing.T) {
	s := &column.Schema{Fields: []column.Field{{Name: "a", Type: column.Of(column.String)}, {Name: "b", Type: column.DecimalType(9, 2)}, {Name: "c", Type: column.Of(column.String)}}}
	row := []column.Datum{column.NullDatum, {Dec: column.Decimal128{Lo: 1250}}, column.Str("x")}
	if got, want := RowJSON(s, row), `{"b":12.50,"c":"x"}`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	row[2] = column.Str(strings.Repeat("x", 2*maxRowJSON))
	if got, want := RowJSON(s, row), `{"b":12.50,"…":1}`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// TestTimestampAsPackageTime compares every day of ten thousand years, and random moments.
func TestTimestampAsPackageTime(t *testing.T) {
	check := func(us int64) {
		if got, want := strings.TrimPrefix(Timestamp(us), "+"), time.UnixMicro(us).UTC().Format("2006-01-02T15:04:05.000000Z"); got != want {
			t.Fatalf("%d µs: %s, want %s", us, got, want)
		}
	}
	for day := int64(-800_000); day < 2_950_000; day += 3 {
		check(day * civil.Day)
		check((day+1)*civil.Day - 1)
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for range 100_000 {
		check(rng.Int64N(253_402_300_800_000_000) + rng.Int64N(2*civil.Day) - civil.Day)
	}
}

func BenchmarkTimestamp(b *testing.B) {
	dst := make([]byte, 0, 64)
	for us := int64(1_700_000_000_000_000); b.Loop(); us += 1_234_567 {
		dst = AppendTimestamp(dst[:0], us)
	}
}

func TestFloatsReadBackAndLookLikeFloats(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	values := []float64{0, math.Copysign(0, -1), 25, -1e15, 1e16, 1e-5, 1e-6, 5e-324, math.MaxFloat64, 0.1}
	for range 10000 {
		if v := math.Float64frombits(rng.Uint64()); v == v && !math.IsInf(v, 0) {
			values = append(values, v)
		}
	}
	for _, v := range values {
		text := string(appendFloat(nil, v, column.Double))
		back, err := strconv.ParseFloat(text, 64)
		if err != nil || math.Float64bits(back) != math.Float64bits(v) || !strings.ContainsAny(text, ".e") {
			t.Fatalf("%v written as %q reads back as %v, %v", v, text, back, err)
		}
	}
}

func TestCSVSyntaxIsFoundAtEveryPlace(t *testing.T) {
	for at := range 30 {
		for c := range 256 {
			s := []byte(strings.Repeat("a", 30))
			s[at] = byte(c)
			if got, want := hasCSVSyntax(string(s)), strings.IndexByte(",\"\r\n", byte(c)) >= 0; got != want {
				t.Fatalf("%q: %t, want %t", s, got, want)
			}
		}
	}
}
