package plot

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"image/png"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/web/series"
	"signalbox/engine/column"
)

func rowsOf(fields ...column.Field) *column.Batch {
	return column.NewBatch(&column.Schema{Name: "t", Fields: fields}, 0)
}

func field(name string, k column.Kind) column.Field {
	return column.Field{Name: name, Type: column.Of(k)}
}

const second = int64(time.Second / time.Microsecond)

// words are the texts of a picture, which has to be well-formed.
func words(t *testing.T, svg []byte) (out []string) {
	t.Helper()
	d := xml.NewDecoder(strings.NewReader(string(svg)))
	for {
		switch token, err := d.Token(); x := token.(type) {
		case nil:
			if !errors.Is(err, io.EOF) {
				t.Fatalf("not well-formed: %v", err)
			}
			return out
		case xml.StartElement:
			if strings.EqualFold(x.Name.Local, "script") {
				t.Error("there is a script")
			}
		case xml.CharData:
			if s := strings.TrimSpace(string(x)); s != "" {
				out = append(out, s)
			}
		}
	}
}

// TestCurves: one curve a key, the highest ones when there are many; names are text whatever they contain.
func TestCurves(t *testing.T) {
	const hostile = `</text><script>"&"`
	b := rowsOf(field("start", column.Timestamp), field("bus", column.String), field("passengers", column.BigInt))
	for i := range int64(60) {
		for bus := range int64(20) {
			name := fmt.Sprintf("b%02d", bus)
			if bus == 19 {
				name = hostile
			}
			b.AppendRow(column.I64(i*10*second), column.Str(name), column.I64(bus*5+int64(8*math.Sin(float64(i+bus)/6))))
		}
	}
	helsinki := time.FixedZone("", 2*3600)
	for _, dark := range []bool{false, true} {
		svg, err := drawRows(b, Options{Dark: dark, Zone: helsinki})
		if err != nil {
			t.Fatal(err)
		}
		shown := words(t, svg)
		for _, w := range []string{"b12", "b18", hostile, "the highest 8 of 20", "02:00:00"} {
			if !slices.Contains(shown, w) {
				t.Errorf("%q is not in the picture: %q", w, shown)
			}
		}
		if slices.Contains(shown, "b11") || len(svg) > 64<<10 {
			t.Errorf("%d bytes: %q", len(svg), shown)
		}
		if dir := os.Getenv("PLOT_DIR"); dir != "" { // to look at it
			if err := os.WriteFile(fmt.Sprintf("%s/plot-%v.svg", dir, dark), svg, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestPoints: each window is a slot, short gaps are crossed, long ones are shown.
func TestPoints(t *testing.T) {
	times := []int64{0, 10 * second, 30 * second, 90 * second}
	s := newSlots(slices.Clone(times))
	c := Curve{At: times, Values: []float64{0, 1, 2, 3}}
	gap := slices.Repeat([]float64{math.MaxFloat64}, 10)
	want := slices.Concat([]float64{0, 0.5, 1, 1.25, 1.5, 1.75, 2, 2}, gap, []float64{3, 3})
	if got := s.values(c); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	many := make([]int64, 5000)
	for i := range many {
		many[i] = int64(i) * second
	}
	if s := newSlots(many); s.n > maxSlots || s.of(many[len(many)-1]) >= s.n {
		t.Errorf("%+v", s)
	}
}

// TestOddRows: what has nothing to draw still gives a picture, or an error that says what is missing.
func TestOddRows(t *testing.T) {
	b := rowsOf(field("time", column.Timestamp), field("v", column.Double))
	for range 3 {
		svg, err := drawRows(b, Options{Width: 1, Height: 1 << 30})
		if err != nil {
			t.Fatal(err)
		}
		words(t, svg)
		b.AppendRow(column.I64(second), column.F64(math.NaN()))
		b.AppendRow(column.NullDatum, column.F64(1))
		if b.Len > 2 {
			b.AppendRow(column.I64(math.MaxInt64/2), column.F64(-1e300))
		}
	}
	if _, err := drawRows(rowsOf(field("v", column.Double)), Options{}); err == nil || !strings.Contains(err.Error(), "TIMESTAMP") {
		t.Errorf("no time: %v", err)
	}
}

// TestAlert: the picture in a message.
func TestAlert(t *testing.T) {
	limit := -15.0
	freezer := Curve{Name: "F07"}
	start := time.Date(2026, 1, 5, 13, 10, 0, 0, time.UTC).UnixMicro()
	for i := range 60 {
		v := -19 + math.Sin(float64(i)/3)
		if i > 38 {
			v = -19 + float64(i-38)/2
		}
		if i < 10 || i > 15 {
			freezer.At, freezer.Values = append(freezer.At, start+int64(i)*60*second), append(freezer.Values, v)
		}
	}
	other := Curve{Name: "F08", At: freezer.At[20:], Values: freezer.Values[:len(freezer.At)-20]}
	for name, a := range map[string]Alert{
		"one":   {Title: "TooWarm: F07, °C", Curves: []Curve{freezer}, Limit: &limit, Since: start + 47*60*second, Zone: time.FixedZone("", 2*3600)},
		"early": {Curves: []Curve{freezer}, Since: start - 3600*second},
		"two":   {Title: "TooWarm (2)", Curves: []Curve{freezer, other}, Limit: &limit},
	} {
		b, err := a.PNG()
		if err != nil {
			t.Fatal(name, err)
		}
		if img, err := png.Decode(bytes.NewReader(b)); err != nil || img.Bounds().Dx() != alertWidth || len(b) > 100<<10 {
			t.Errorf("%s: %d bytes, %v", name, len(b), err)
		}
		if dir := os.Getenv("PLOT_DIR"); dir != "" { // to look at it
			if err := os.WriteFile(dir+"/alert-"+name+".png", b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	if _, err := (&Alert{Curves: []Curve{{Name: "new", At: []int64{start}, Values: []float64{1}}}}).PNG(); err == nil {
		t.Error("one point is no curve")
	}
}

// A value far from the others must be visible in the image, however short or isolated it is.
func TestAlertShowsPeak(t *testing.T) {
	const minute = 60 * second
	for name, c := range map[string]Curve{
		"within a minute": {At: []int64{0, minute, 2 * minute, 2 * minute}, Values: []float64{0, 0, 100, 0}},
		"after a gap":     {At: []int64{0, minute, 50 * minute}, Values: []float64{0, 0, 100}},
	} {
		limit := 80.0
		b, err := (&Alert{Curves: []Curve{c}, Limit: &limit, Since: c.At[2] + 40*second}).PNG()
		if err != nil {
			t.Fatal(name, err)
		}
		img, err := png.Decode(bytes.NewReader(b))
		if err != nil {
			t.Fatal(name, err)
		}
		top := func(color string) int { // in the right third, away from the legend
			for y := range alertHeight {
				for x := alertWidth * 2 / 3; x < alertWidth; x++ {
					r, g, b, _ := img.At(x, y).RGBA()
					if fmt.Sprintf("#%02x%02x%02x", r>>8, g>>8, b>>8) == color {
						return y
					}
				}
			}
			return alertHeight
		}
		if top(alertColor) >= top(limitColor) {
			t.Errorf("%s: no peak is drawn above the limit", name)
		}
	}
}

// One reading in 200,000 is enough to stretch the axis.
func TestPeakInManyRows(t *testing.T) {
	b := rowsOf(field("time", column.Timestamp), field("celsius", column.Double))
	for i := range int64(200_000) {
		b.AppendRow(column.I64(i*second), column.F64(-20))
	}
	b.Cols[1].F64[77_777] = -2
	svg, err := drawRows(b, Options{})
	if err != nil || !slices.Contains(words(t, svg), "-5") {
		t.Errorf("%q, %v", words(t, svg), err)
	}
}

func TestBars(t *testing.T) {
	b := rowsOf(field("stop", column.String), field("load", column.Double))
	for i, stop := range []string{"<script>", "Harbour"} {
		b.AppendRow(column.Str(stop), column.F64(float64(40+i)))
		svg, err := drawRows(b, Options{})
		shown := words(t, svg)
		if err != nil || !slices.Contains(shown, stop) || !slices.Contains(shown, "0") {
			t.Errorf("%q, %v", shown, err)
		}
	}
}

func TestAYearOfDatesHasAStrokeForEachDay(t *testing.T) {
	b := column.NewBatch(&column.Schema{Fields: []column.Field{
		{Name: "day", Type: column.Of(column.Date)}, {Name: "kwh", Type: column.Of(column.BigInt)}}}, 0)
	for day := range int64(365) {
		b.AppendRow(column.I64(day), column.I64(100+day))
	}
	svg, err := drawRows(b, Options{})
	strokes := strings.Count(string(svg), "stroke:rgb(31,111,196)")
	if err != nil || strokes != 365 || !strings.Contains(string(svg), "1970-12-31") {
		t.Errorf("%d strokes, %v", strokes, err)
	}
}

// drawRows draws the numeric columns as lines over the first TIMESTAMP, or as bars if there is none. String columns split
// them into series. If there are too many, those with the highest values are drawn.
func drawRows(b *column.Batch, o Options) ([]byte, error) {
	width, _ := o.Size()
	c, err := series.Reduce(series.Options{Width: width}, func(use func(*column.Batch) error) error { return use(b) })
	if err != nil {
		return nil, err
	}
	return Draw(c, o)
}
