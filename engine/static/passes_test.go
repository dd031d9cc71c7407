package static

import (
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"signalbox/engine/column"
)

var mixed = &column.Schema{Name: "mixed", Time: -1, Fields: []column.Field{
	{Name: "price", Type: column.Of(column.Double)}, {Name: "weight", Type: column.Of(column.Double)},
	{Name: "seats", Type: column.Of(column.SmallInt)}, {Name: "since", Type: column.Of(column.Date)}}}

// randomFile returns CSV or JSON Lines in which most values are plain, and later ones may change what others mean.
func randomFile(rng *rand.Rand) string {
	pick := func(list ...string) string { return list[rng.IntN(1+rng.IntN(1+rng.IntN(len(list))))] }
	number := func() string {
		long := fmt.Sprintf("%.*f", rng.IntN(14), rng.NormFloat64()*1000)
		return pick("7", "1.036", "-2.5", long, "", "0.125", "1,5", "-0", "1,036", "1234.567", "3 kg", "1.", "x")
	}

	names := []string{"price", "weight", "seats", pick("since", "since", "since", "snice")}
	separator := pick(",", ";", "JSON")
	var text strings.Builder
	if separator != "JSON" {
		text.WriteString(strings.Join(names, separator) + "\n")
	}
	for range rng.IntN(6) {
		cells := []string{number(), number(), pick("12", "-3", "1.036", "4.0", "-32768", "32768"),
			pick("2026-01-02", "", "1/2/2026", "13/2/2026", "2/13/2026")}
		for i, c := range cells {
			if separator == "JSON" {
				cells[i] = fmt.Sprintf("%q:%q", names[i], c)
			} else if strings.Contains(c, separator) {
				cells[i] = `"` + c + `"`
			}
		}

		if separator == "JSON" {
			text.WriteString("{" + strings.Join(cells, ",") + "}")
		} else {
			text.WriteString(strings.Join(cells, separator))
		}
		text.WriteString(pick("", "", "", "", separator+"9") + "\n")
	}
	return text.String()
}

// transcript records rows and refusals.
type transcript struct{ rows, refused []string }

func (s *transcript) use(_ int, row []column.Datum) error {
	s.rows = append(s.rows, fmt.Sprint(row))
	return nil
}

func (s *transcript) options() Options {
	return Options{Refuse: func(line int, why error) {
		s.refused = append(s.refused, fmt.Sprint(line, strings.TrimPrefix(why.Error(), fmt.Sprintf("line %d: ", line))))
	}}
}

func (s *transcript) result(err error) string {
	if err != nil {
		return fmt.Sprint(s.refused, err)
	}
	return fmt.Sprint(s.rows, s.refused)
}

// inTwoPasses is the reference for Read and Scan. It looks at all values before it converts any, and passes each
// through CAST.
func inTwoPasses(text string, scan bool) string {
	var out transcript
	t := newReader(Text(text), mixed, out.options())
	t.adjust = func(_ int, text string) (string, error) { return text, nil }
	if scan {
		t.malformed = func(int, error) {}
	}
	if err := t.detectFormat(); err != nil {
		return out.result(err)
	}

	c := t.newConverter()
	if _, _, err := t.firstPass(c, math.MaxInt, nil); err != nil {
		return out.result(err)
	}
	if scan {
		t.malformed = t.Refuse
	}
	return out.result(t.secondPass(c, 0, out.use))
}

func TestConvertingInTheFirstPassChangesNothing(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		text := randomFile(rng)

		var read transcript
		table, err := Read(Text(text), mixed, read.options())
		for i := 0; err == nil && i < table.Len; i++ {
			_ = read.use(0, table.Row(i))
		}
		if got, want := read.result(err), inTwoPasses(text, false); got != want {
			t.Fatalf("Read of\n%s\ngot  %s\nwant %s", text, got, want)
		}

		var scanned transcript
		_, err = Scan(Text(text), mixed, scanned.options(), scanned.use)
		if got, want := scanned.result(err), inTwoPasses(text, true); got != want {
			t.Fatalf("Scan of\n%s\ngot  %s\nwant %s", text, got, want)
		}
	}
}

func TestRowsAreReadAgainOnlyInDoubt(t *testing.T) {
	for text, want := range map[string]int{
		"price,since\n1.036,2026-01-02\n2.5,\n": 1,
		"price;since\n1,5;23.12.2026\n":         1,
		`{"price": 1.036}`:                      1,
		"[{\"price\": 1},\n{\"seats\": 2}]":     1,
		"price\n1.036\n\"2,5\"\n":               2,
		"since\n1/2/2026\n13/2/2026\n":          2,
		`{"price": 1} {"price": NaN}`:           2,
	} {
		passes := -1 // The first call is for the format.
		open := func() (io.ReadCloser, error) {
			passes++
			return Text(text)()
		}
		if _, err := Read(open, mixed, Options{}); err != nil || passes != want {
			t.Errorf("%q: %d passes, want %d: %v", text, passes, want, err)
		}
	}
}
