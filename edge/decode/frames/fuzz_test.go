package frames

import (
	"encoding/hex"
	"strings"
	"testing"

	"signalbox/deploy/dev/bounded"
)

// FuzzRead holds that every value that any format finds in any bytes has a name.
func FuzzRead(f *testing.F) {
	for _, c := range cases {
		frame, _ := hex.DecodeString(strings.ReplaceAll(c.frame, " ", ""))
		f.Add(frame)
	}

	f.Fuzz(func(t *testing.T, frame []byte) {
		bounded.Check(t, len(frame))
		for _, format := range Formats {
			values, _ := format.Read(frame) // the values before an error count too
			for _, v := range values {
				if v.Name == "" {
					t.Fatalf("%s: a value without a name: %v", format.Name, v)
				}
			}
		}
	})
}
