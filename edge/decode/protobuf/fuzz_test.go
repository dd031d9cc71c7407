package protobuf

import (
	"encoding/hex"
	"os"
	"testing"

	"signalbox/deploy/dev/bounded"
)

// FuzzDecode holds that any schema, as text or as a descriptor set, and any payload give a message or an error.
func FuzzDecode(f *testing.F) {
	payload, _ := hex.DecodeString(report)
	set, err := os.ReadFile("testdata/boiler.pb")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(set, true, payload)
	f.Add([]byte(`syntax = "proto3"; package p; enum E { A = 0; }
		message M { M m = 1; repeated sint32 n = 2; map<string, E> e = 3; oneof o { google.protobuf.Value v = 4; }
		google.protobuf.Timestamp t = 5; }`), false, []byte("\x0a\x04\x12\x02\x01\x02\x1a\x03\x0a\x01k\x22\x02\x20\x01\x2a\x00"))
	f.Add([]byte(`message M { optional group G = 1 { required fixed32 f = 2; } }`), false, []byte("\x0b\x15abcd\x0c"))

	f.Fuzz(func(t *testing.T, schema []byte, isSet bool, payload []byte) {
		bounded.Check(t, len(schema)+len(payload))
		s := newSchema()
		s.imports = map[string]string{} // so that no import is read from the disk
		var err error
		if isSet {
			err = s.addDescriptorSet(schema)
		} else {
			err = s.addFile("", schema, true)
		}
		if err != nil || s.link() != nil {
			return
		}

		roots := s.Roots()
		for _, m := range roots[:min(len(roots), 2)] {
			_, err := m.Decode(payload, false)
			if fit := m.Fit(payload); fit > 1 || (fit > 0 && err != nil) {
				t.Fatalf("%s fits by %v, and decoding says %v", m.Name, fit, err)
			}
		}
	})
}
