package decode

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/engine/column"
)

const recordTime = 1767247200 * int64(time.Second)

// decodedCells returns the values that a message becomes, without times; of a rejected row only the reason.
func decodedCells(d *Decoder, m Message) string {
	m.Received = recordTime
	d.Decode(m)
	var out []string
	for _, b := range d.Take() {
		cols := b.Cols[1:]
		if b.Schema.Name == RejectedStream {
			cols = b.Cols[3:4]
		}
		for row := range b.Len {
			for _, c := range cols {
				switch v := c.Datum(row); {
				case v.Null:
					out = append(out, "NULL")
				case c.Type.Kind == column.BigInt:
					out = append(out, fmt.Sprint(v.I))
				default:
					out = append(out, v.S)
				}
			}
		}
	}
	return strings.Join(out, " ")
}

func TestKeysAndHeaders(t *testing.T) {
	columns := []Column{{Name: "dev", From: "{key}"}, {Name: "site", From: "{header.site}"}}
	d := newDecoder(t, Mapping{Topic: "json", Format: "json", Stream: "r", Columns: columns},
		Mapping{Topic: "level/{key}", Format: "json", Stream: "r", Columns: columns}, Mapping{Topic: "lp", Columns: columns})
	for want, m := range map[string]Message{
		"bus/7 Oulu":  {Topic: "json", Payload: []byte("{}"), Key: "bus/7", Headers: map[string]string{"site": "Oulu"}},
		"0x00ff NULL": {Topic: "json", Payload: []byte("{}"), Key: "\x00\xff"},
		"level NULL":  {Topic: "level/level", Payload: []byte("{}"), Key: "record"},
		"a b,c 1":     {Topic: "lp", Payload: []byte("r n=1i"), Key: "a b,c"},
	} {
		if got := decodedCells(d, m); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestProducerClockMovesNoCorrectTime(t *testing.T) {
	const hour = int64(time.Hour)
	for name, c := range map[string]struct{ own, stamped, fetched, want int64 }{
		"the producer is behind": {recordTime, recordTime - hour, recordTime, recordTime},
		"the device is ahead":    {recordTime + hour, recordTime - 1, recordTime, recordTime},
		"the server stamped it":  {recordTime, recordTime - hour, 0, recordTime - hour},
	} {
		d := newDecoder(t, Mapping{Topic: "t"})
		d.Decode(Message{Topic: "t", Payload: fmt.Appendf(nil, "r n=1i %d", c.own), Received: c.stamped, Fetched: c.fetched})
		if got := d.Take()[0].Cols[0].I64[0]; got != c.want {
			t.Errorf("%s: off by %v", name, time.Duration(got-c.want))
		}
	}
}
