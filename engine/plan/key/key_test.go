package key

import (
	"testing"

	"signalbox/engine/column"
)

func TestDecimalKeysAreExact(t *testing.T) {
	declared := column.Type{Kind: column.Decimal, Precision: 4, Scale: 2}
	cases := map[string]string{"1.5": "1.50", "07": "7.00", "1.500": "1.50", "1.505": "", "100": "", "x": ""}
	for value, want := range cases {
		if got, ok := Parse(declared, value); ok != (want != "") || ok && got != want {
			t.Errorf("%s is %q, %v; want %q", value, got, ok, want)
		}
	}
}
