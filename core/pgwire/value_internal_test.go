package pgwire

import (
	"math"
	"math/rand"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"signalbox/core/pgwire/internal/dialect"
	"signalbox/engine/column"
)

func TestUnboxedDoublesHaveTheTextOfBoxedOnes(t *testing.T) {
	values := []float64{0, math.NaN(), math.Inf(1)}
	rng := rand.New(rand.NewSource(1))
	for exponent := -8; exponent < 20; exponent++ {
		power := math.Pow10(exponent)
		values = append(values, power, math.Nextafter(power, 0), math.Nextafter(power, 2*power), power*rng.Float64())
	}

	c := column.New(column.Of(column.Double), 0)
	for _, v := range values {
		c.AppendF64(v)
		c.AppendF64(-v)
	}
	write, err := cellWriterOf(c, c.Type, pgtype.TextFormatCode, time.UTC)
	if err != nil {
		t.Fatal(err)
	}
	for row := range c.Len() {
		if got, want := write(nil, row), dialect.AppendText(nil, c.Type, c.Datum(row), time.UTC); string(got) != string(want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
