package decode

import (
	"slices"
	"strings"
	"testing"
)

func TestHexadecimalTextInABytesField(t *testing.T) {
	for _, c := range []struct {
		from, bytes, field, want string
		warns                    bool
	}{
		{"hex($.d, 0, uint16)", "", "04D2", "12340", true},
		{"hex($.d, 0, uint16)", "hex", "04D2", "12340", false},
		{"hex(part($.d, '{}'), 0, uint16)", "", "04D3", "1235", false},
		{"hex($.d, 0, uint16)", "", "\x04\xd3\x00\x00", "1235", false},
	} {
		d := newDecoder(t, Mapping{Topic: "t", Format: "msgpack", Stream: "s", Bytes: c.bytes,
			Time: Time{From: "received"}, Columns: []Column{{Name: "n", From: c.from, Type: "BIGINT"}}})
		decode(d, "t", "\x81\xa1d\xc4\x04"+c.field)
		warned := slices.ContainsFunc(d.Faults(0), func(f Fault) bool { return f.Reason == HexText })
		if got := rows(d); !strings.Contains(got, c.want) || warned != c.warns {
			t.Errorf("%+v: %s, warned: %v", c, got, warned)
		}
	}
}
