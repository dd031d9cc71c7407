package decode

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
)

func busDecoder(t testing.TB) (*Decoder, Message) {
	m := Mapping{Topic: "bus/{id}", Format: "json", Stream: "bus", Time: Time{From: "$.t", Unit: "ms"}}
	for _, c := range [][2]string{{"bus_id", "STRING"}, {"route", "STRING"}, {"passengers", "BIGINT"},
		{"capacity", "BIGINT"}, {"speed", "DOUBLE"}, {"lat", "DOUBLE"}, {"lon", "DOUBLE"}} {
		m.Columns = append(m.Columns, Column{Name: c[0], From: "$." + c[0], Type: c[1]})
	}
	const payload = `{"t":1767247200123,"bus_id":"b0001","route":"R01","passengers":17,"capacity":67,` +
		`"speed":8.25,"lat":60.171325,"lon":24.925031}`
	return newDecoder(t, m), Message{Topic: "bus/b0001", Payload: []byte(payload), Received: 1767247200200e6}
}

func BenchmarkBusJSON(b *testing.B) {
	d, m := busDecoder(b)
	for n := 1; b.Loop(); n++ {
		if d.Decode(m); n%1000 == 0 {
			d.Take()
		}
	}
}

func TestJSONAllocatesPerMessageNotPerValue(t *testing.T) {
	d, m := busDecoder(t)
	allocations := testing.AllocsPerRun(1000, func() {
		if readings, rejected := d.Decode(m); readings != 1 || rejected != 0 {
			t.Fatalf("%d readings, %d rejected", readings, rejected)
		}
	})
	if allocations > 1 {
		t.Errorf("%v allocations for a message with eight values", allocations)
	}
}

func TestShortDecimalEqualsParseFloat(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	texts := []string{"", "-", ".", "-.", "-0", "5.", ".5", "1.2.3", "--1", "999999999999999"}
	for range 100_000 {
		texts = append(texts, fmt.Sprintf("%.*f", rng.IntN(8), (rng.Float64()-0.5)*math.Pow10(rng.IntN(8))))
	}
	for _, s := range texts {
		want, err := strconv.ParseFloat(s, 64)
		if got, ok := shortDecimal(s); ok != (err == nil) || math.Float64bits(got) != math.Float64bits(want) {
			t.Fatalf("%q: %v %v, want %v %v", s, got, ok, want, err)
		}
	}
}
