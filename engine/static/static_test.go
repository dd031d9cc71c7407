package static

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

var schema = &column.Schema{Name: "vehicles", Time: -1, Fields: []column.Field{{Name: "id", Type: column.Of(column.String)},
	{Name: "seats", Type: column.Of(column.BigInt)}, {Name: "since", Type: column.Of(column.Timestamp)}, {Name: "length", Type: column.Of(column.Double)},
	{Name: "low_floor", Type: column.Of(column.Boolean)}}}

// rows shows a table as text.
func rows(t *Table) string {
	var out []string
	for i := range t.Len {
		var cells []string
		for j, f := range t.Schema.Fields {
			cell := "NULL"
			if !t.Cols[j].IsNull(i) {
				cell = text.Of(f.Type, t.Cols[j].Datum(i))
			}
			cells = append(cells, cell)
		}
		out = append(out, strings.Join(cells, "|"))
	}
	return strings.Join(out, "\n")
}

const one = "A1|1200|2024-01-14T03:04:05.000000Z|1250.5|true"

// TestSameRows: however a program or a spreadsheet saves a table, it has the same rows.
func TestSameRows(t *testing.T) {
	for _, in := range []string{
		"ID,since,seats,length,low_floor\nA1,2024-01-14T03:04:05Z,1200,1250.5,true\n",
		`{"id":"A1","seats":1200,"since":"2024-01-14T03:04:05Z","length":1250.5,"low_floor":true}` + "\n\n",
		"[\n {\"id\": \"A1\", \"seats\": 1200.0, \"since\": 1705201445000,\n  \"length\": \"1250,5\", \"low_floor\": 1}\n]\n",
		"id;seats;since;length;low_floor\nA1;1.200;14.01.2024 03:04:05;1.250,5;WAHR\n;;;;\n",
		"sep=;\nid;seats;since;length;low floor\nA1;1 200;2024/01/14 03:04:05;1250,5;ja\n",
		"Buses, trams, 2024\n\nID , Seats,Since, Length,Low Floor,\nA1 ,\"1,200\",1/14/2024 3:04:05 AM, \"1,250.5\",x\n",
		"Buses of 2024\nid;seats;since;length;low_floor\nA1;1200;14 Jan 2024 03:04:05;1250,5;oui",
		"id\tseats\tsince\tlength\tlow_floor\nA1\t1200.0\t14/01/2024 03:04:05\t1250.5\ton\n",
		"\ufeff\"id\",\"seats\",\"since\",\"length\",\"low_floor\"\r\n\"A1\",\"1.2E+03\",\"20240114030405\",\"1250.50 m\",\"TRUE\"\r\n",
	} {
		got, err := Read(Text(in), schema, Options{})
		if err != nil || rows(got) != one || len(got.Notes) > 0 {
			t.Errorf("%q: %v", in, err)
			if err == nil {
				t.Errorf("%s\n%s\n%q", rows(got), one, got.Notes)
			}
		}
	}
}

// TestTheColumnDecides what one of its values means, and then the file.
func TestTheColumnDecides(t *testing.T) {
	for in, want := range map[string]string{
		"id\tlength\nA\t\"1,036\"\nB\t10.50\n":                "1036.0 10.5",
		"id;length\nA;1.036\nB;10,50\n":                       "1036.0 10.5",
		"id;length\nA;1,036\nB;10,50\n":                       "1.036 10.5",
		"id,length\nA,1.036\nB,10.5\n":                        "1.036 10.5",
		"id,length\nA,1.036\n":                                "1.036",
		`{"length":1.036} {"length":"12,5"}`:                  "1.036 12.5",
		"id,length\nA,\"1,036\"\n":                            `line 2, column length: "1,036" may be 1036 or 1.036: write 1036 or 1.0360`,
		"id;length\nA;1.036\n":                                `"1.036" may be 1036 or 1.036`,
		"id,length\nA,1.2 K\n":                                `"1.2 K" is no plain number`,
		"id,length\nA,1.2 kW\nB,950 W\n":                      `line 3, column length: "950 W" has another unit`,
		"id,since\nA,03/04/2024\nB,14/04/2024\n":              "2024-04-03 2024-04-14",
		"id,since\nA,03/04/2024\nB,4/14/2024\n":               "2024-03-04 2024-04-14",
		"id,since\nA,03/04/2024\n":                            `line 2, column since: "03/04/2024" may be 2024-04-03 or 2024-03-04: write it like this`,
		"id,since\nA,03/04/2024\nB,4/14/2024\nC,14/04/2024\n": `"03/04/2024": other dates of this column`,
		"id,since\nA,03/03/2024\n":                            "2024-03-03",
		"id,since\nA,46379\n":                                 "how a spreadsheet counts days",
		"id,since\nA,202612\n":                                `"202612" is no time`,
		"id,seats\nA,1.000\n":                                 `"1.000" is not bigint`,
		"id,seats\nA,1.23457E+11\n":                           "lacks digits",
	} {
		got, err := Read(Text(in), schema, Options{})
		if err != nil {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v\nwant %s", in, err, want)
			}
			continue
		}
		var values []string
		for i := range got.Len {
			for _, j := range []int{2, 3} {
				if !got.Cols[j].IsNull(i) {
					v, _, _ := strings.Cut(text.Of(schema.Fields[j].Type, got.Cols[j].Datum(i)), "T")
					values = append(values, v)
				}
			}
		}
		if s := strings.Join(values, " "); s != want {
			t.Errorf("%q: %s\nwant %s", in, s, want)
		}
	}
}

// TestColumns: what the file lacks or has beside the table is named, and a column under another name is refused.
func TestColumns(t *testing.T) {
	const all = "id,seats,since,length,low_floor"
	for in, want := range map[string]string{
		"id,seats\nA,5\n":                "not in the file, and so NULL: since, length, low_floor",
		`{"id":"A","seats":5}`:           "not in the file, and so NULL: since, length, low_floor",
		all + ",zone,desc\nA,5,,,,1,2\n": "in the file, and left out because it is not declared: desc, zone",
		all + "\nA,5\n":                  "",
		all + "\nA,5,,,1\nB,1,,2,1\nC,2,,.25,0\nSum,8,,2.25,\n": "the last row has the sums of all others: take it out if it is a total",
		all + "\nA,5,,,1\nB,1,,2,1\nC,2,,.25,0\nD,8,,2.25,1\n":  "",
		all + "\nA,5,,,1\nB,1,,2,1\nC,2,,.25,0\nD,9,,2.25,\n":   "",
	} {
		got, err := Read(Text(in), schema, Options{})
		if err != nil || strings.Join(got.Notes, "\n") != want || got.Cols[1].I64[0] != 5 || !got.Cols[3].IsNull(0) {
			t.Errorf("%q: %+v %v", in, got, err)
		}
	}
	if got, err := Read(Text("id,seats,zone\nA,5,1\n"), schema, Options{Partly: true}); err != nil || len(got.Notes) != 2 {
		t.Errorf("%v %v", got, err)
	}
}

func TestErrorsNameTheLine(t *testing.T) {
	for in, want := range map[string]string{
		"id,seats\nA,5\nB,many\n":           `line 3, column seats: "many" is not bigint`,
		"id,seets\n":                        `line 1: column "seets" is not declared; did you mean seats?`,
		"type,places\nlong,1\n":             `line 1: column "type" is not declared; vehicles has id, seats`,
		"A,5,\nB,6,SP\n":                    "it needs a header line",
		"id,id\n":                           "line 1: column \"id\" is named twice",
		"":                                  "line 1: empty file; the first line must name the columns",
		"```csv\nid\nA\n```\n":              "line 1 is a Markdown code fence",
		" \n\n":                             "line 1: empty file",
		"id,seats\nA\n":                     "line 2 has 1 values, but line 1 names 2 columns",
		"id,seats\nA,5,6\n":                 "line 2 has 3 values, but line 1 names 2 columns",
		"id,\nA,5\n":                        `line 2: "5" is in column 2, which has no name in line 1`,
		"id,seats\nA,1\n\"B,2\nC,3\n":       `line 3: a value that begins with " has no " at its end`,
		"id,seats\n\"A\"B,2\n":              `line 2: a separator is missing before "B"`,
		`{"id":"A"}` + "\n{":                "line 2: not a JSON object",
		`{"id":"A"}` + "\n\n[1]":            "line 3: not a JSON object but a array",
		`{"idd":"A"}`:                       `line 1: column "idd" is not declared; did you mean id?`,
		`{"id":"A"} x`:                      "line 1: not a JSON object",
		`[{"id":"A"}] {"id":"A"}`:           "line 1: something follows the last row",
		"PK\x03\x04 [Content_Types].xml xl": "it is not text in UTF-8",
	} {
		if _, err := Read(Text(in), schema, Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want …%s…", in, err, want)
		}
	}
	if got, err := Read(Text("[]"), schema, Options{}); err != nil || got.Len != 0 || len(got.Notes) > 0 {
		t.Errorf("an empty array: %v %v", got, err)
	}
}

// TestTexts: what Signalbox writes comes back to the letter; where all fields are quoted, quotes say nothing.
func TestTexts(t *testing.T) {
	for in, want := range map[string]string{
		"id,seats\n\"\",1\n,2\n":               "|NULL",
		"\"id\",\"seats\"\n\"\",\"1\"\n":       "NULL",
		"id,seats\n\" a \",1\n b ,2\n":         " a |b",
		"id,seats\n\"'-F07\",1\n'-F07,2\n'a,3": "'-F07|-F07|'a",
		"\ufeffid,seats\n\"'=a,b\",1\n":        "=a,b",
		"id,seats\n\"a\n\"\"b\"\"\",1\n":       "a\n\"b\"",
		"id,seats\n5\" pipe,1\n":               "5\" pipe",
	} {
		got, err := Read(Text(in), schema, Options{})
		if err != nil {
			t.Errorf("%q: %v", in, err)
			continue
		}
		var ids []string
		for i := range got.Len {
			id := "NULL"
			if !got.Cols[0].IsNull(i) {
				id = got.Cols[0].Str(i)
			}
			ids = append(ids, id)
		}
		if s := strings.Join(ids, "|"); s != want {
			t.Errorf("%q: %q, want %q", in, s, want)
		}
	}
}

// form is how a program or a country writes a table.
type form struct {
	separator, decimal, group string
	date                      string // of package time
	yes, no                   string
}

// TestAnyForm: a table written in any of these forms has the same rows, or is refused. It is never misread.
func TestAnyForm(t *testing.T) {
	forms := []form{
		{",", ".", "", "2006-01-02", "true", "false"}, {";", ",", ".", "02.01.2006", "WAHR", "FALSCH"}, {";", ",", "\u202f", "02/01/2006", "VRAI", "FAUX"},
		{"\t", ".", ",", "1/2/2006", "TRUE", "FALSE"}, {",", ",", "", "2.1.06", "TOSI", "EPÄTOSI"}, {";", ".", "’", "2006/01/02", "ja", "nein"}, {"|", ",", " ", "2 Jan 2006", "x", "no"},
		{",", ".", ",", "02-01-2006", "Yes", "No"}, {";", ",", "", "20060102", "1", "0"}, {"\t", ",", ".", "01/02/06", "on", "off"},
	}
	read := 0
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 1))
		table := make([]sample, 1+r.IntN(6))
		for i := range table {
			table[i] = randomSample(r)
		}
		want, err := Read(Text(write(table, forms[0], r)), schema, Options{})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for _, f := range forms[1:] {
			in := write(table, f, r)
			got, err := Read(Text(in), schema, Options{})
			if err != nil {
				if !strings.Contains(err.Error(), " may be ") {
					t.Errorf("seed %d: %v\n%s", seed, err, in)
				}
				continue
			}
			if read++; rows(got) != rows(want) {
				t.Fatalf("seed %d\n%s\ngot\n%s\nwant\n%s", seed, in, rows(got), rows(want))
			}
		}
	}
	if read < 300 {
		t.Errorf("only %d tables were read", read)
	}
}

// sample is a row that every form can write.
type sample struct {
	seats, thousandths int
	year, month, day   int
	low                bool
}

func randomSample(r *rand.Rand) sample {
	size := []int{10, 1000, 10_000_000}[r.IntN(3)]
	return sample{r.IntN(size), r.IntN(size) * []int{1, 10, 100, 1000}[r.IntN(4)], 2015 + r.IntN(14), 1 + r.IntN(12), 1 + r.IntN(28), r.IntN(2) == 0}
}

func write(table []sample, f form, r *rand.Rand) string {
	var b strings.Builder
	if r.IntN(3) == 0 {
		b.WriteString("Buses of the city\n\n")
	}
	b.WriteString(strings.Join([]string{"id", "seats", "since", "length", "low_floor"}, f.separator) + "\n")
	for i, s := range table {
		cells := []string{fmt.Sprint("b", i), grouped(s.seats, f.group), dated(s, f.date), decimals(s.thousandths, f), f.no}
		if s.low {
			cells[4] = f.yes
		}
		for j, c := range cells {
			if strings.Contains(c, f.separator) {
				cells[j] = `"` + c + `"`
			}
		}
		b.WriteString(strings.Join(cells, f.separator) + "\n")
	}
	return b.String()
}

func grouped(n int, mark string) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + mark + s[i:]
	}
	return s
}

func decimals(thousandths int, f form) string {
	whole, rest := grouped(thousandths/1000, f.group), strings.TrimRight(fmt.Sprintf("%03d", thousandths%1000), "0")
	if rest == "" {
		return whole
	}
	return whole + f.decimal + rest
}

func dated(s sample, layout string) string {
	return time.Date(s.year, time.Month(s.month), s.day, 0, 0, 0, 0, time.UTC).Format(layout)
}

func FuzzRead(f *testing.F) {
	f.Add("id,seats\nA,5\n")
	f.Add(`{"id":"A","seats":5}`)
	f.Add("id;since;length\n\"A\";1/2/2003 4:05 PM;1.234,5 m\n")
	f.Fuzz(func(t *testing.T, text string) {
		got, err := Read(Text(text), schema, Options{Partly: true})
		for i := range schema.Fields {
			if err == nil && got.Cols[i].Len() != got.Len {
				t.Errorf("columns of different length")
			}
		}
	})
}

func TestListsAreTexts(t *testing.T) {
	model := &column.Schema{Name: "model", Time: -1, Fields: []column.Field{{Name: "weights", Type: column.ArrayOf(column.Of(column.Double))}}}
	_, err := Read(Text("weights\n\"[0.5,2]\"\n"), model, Options{})
	if err == nil || !strings.Contains(err.Error(), "declare it STRING, and write from_json(weights, 'array<double>')") {
		t.Error(err)
	}
}
