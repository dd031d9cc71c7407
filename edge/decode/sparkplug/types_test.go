package sparkplug

import (
	"fmt"
	"testing"
)

func TestArrays(t *testing.T) {
	for _, c := range []struct {
		kind        uint32
		bytes, want string
	}{
		{22, "\xe9\x7b", "[-23 123]"},
		{23, "\xd0\x8a\x30\x75", "[-30000 30000]"},
		{27, "\xd0\x8a", "[35536]"},
		{30, "\x00\x00\xc0\x3f", "[1.5]"},
		{31, "\x00\x00\x00\x00\x00\x00\x04\xc0", "[-2.5]"},
		{32, "\x03\x00\x00\x00\x60", "[false true true]"},
		{32, "\xff\xff\xff\xff", "[255 255 255 255]"},
		{33, "ab\x00c\x00", "[ab c]"},
		{34, "\xe8\x03\x00\x00\x00\x00\x00\x00", "[1970-01-01T00:00:01Z]"},
	} {
		if got := fmt.Sprint(array(c.kind, []byte(c.bytes))); got != c.want {
			t.Errorf("datatype %d: %s, want %s", c.kind, got, c.want)
		}
	}
}

func TestTemplateMembersTakeTheTypesOfTheBirth(t *testing.T) {
	pump := func(kind uint32) *metric {
		return &metric{value: []metric{{name: "Motor", value: []metric{{name: "rpm", kind: kind, value: uint64(0xffff)}}}}}
	}
	types := map[string]uint32{}
	if v, ok := pump(typeUnknown).typed("Pump", types); ok {
		t.Errorf("read as %v without a birth", v)
	}
	new(node).learnTypes(types, "Pump", pump(typeInt16))
	if v, _ := pump(typeUnknown).typed("Pump", types); fmt.Sprint(v) != "map[Motor:map[rpm:-1]]" {
		t.Errorf("read as %v", v)
	}
}
