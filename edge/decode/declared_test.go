package decode

import (
	"os"
	"path/filepath"
	"testing"
)

func TestContentDoesNotChangeTheDeclaredFormat(t *testing.T) {
	schema := filepath.Join(t.TempDir(), "m.proto")
	if err := os.WriteFile(schema, []byte(`syntax = "proto3"; message M { bytes b = 1; int64 n = 15; }`), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ format, bytes, from, payload, want string }{
		"bytes like text":       {"protobuf", "", "hex($.b, 0, uint16)", "\x0a\x0212", "12594"},
		"the same in CBOR":      {"cbor", "", "hex($.b, 0, uint16)", "\xa1\x61b\x4212", "12594"},
		"in a MessagePack list": {"msgpack", "", "hex($[0], 0, uint16)", "\x91\xc4\x0212", "12594"},
		"hexadecimal text":      {"protobuf", "", "hex(part($.b, '{}'), 0, uint8)", "\x0a\x0212", "18"},
		"bytes as a string":     {"protobuf", "", "$.b", "\x0a\x0212", "12"},
		"bytes declared hex":    {"protobuf", "hex", "$.b", "\x0a\x0212", "3132"},
		"Protobuf like zlib":    {"protobuf", "", "$.n", "\x78\x01", "1"},
		"all zero":              {"protobuf", "", "$.n", "", "0"},
		"framed Protobuf":       {"protobuf", "", "$.n", "\x00\x00\x00\x00\x07\x00\x78\x05", "5"},
		"framed, nested":        {"protobuf", "", "$.n", "\x00\x00\x00\x00\x07\x04\x02\x00\x78\x05", "5"},
		"framed, cut off":       {"protobuf", "", "$.n", "\x00\x00\x00\x00\x07\x04\x02", "malformed"},
		"framed JSON":           {"json", "", "$.n", "\x00\x00\x00\x00{" + `{"n": 5}`, "5"},
		"bytes are not framed":  {"bytes", "", "$", "\x00\x00\x00\x00\x07\x01", "0x000000000701"},
	} {
		m := Mapping{Topic: "t", Format: c.format, Bytes: c.bytes, Stream: "r", Columns: []Column{{Name: "v", From: c.from}}}
		if c.format == "protobuf" {
			m.Schema = schema
		}
		got := decodedCells(newDecoder(t, m), Message{Topic: "t", Payload: []byte(c.payload), KeepEmpty: true})
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTagsAreAddedToWholeLines(t *testing.T) {
	d := newDecoder(t, Mapping{Topic: "{dev}", Columns: []Column{{Name: "dev", From: "{dev}"}}})
	got := decodedCells(d, Message{Topic: "a", Payload: []byte("r s=\"open\nr s=\"one\ntwo three\"\nr")})
	if want := "a one\ntwo three malformed malformed"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPanicRejectsOnlyItsMessage(t *testing.T) {
	d := newDecoder(t, Mapping{Topic: "t", Format: "text", Stream: "r", Columns: []Column{{Name: "v", From: "$"}}})
	d.look = func() { d.open[0].Cols[1].AppendString("half a row"); panic("planted") }
	d.Decode(Message{Topic: "t", Payload: []byte("first"), Received: recordTime})
	d.look = nil
	if got := decodedCells(d, Message{Topic: "t", Payload: []byte("second")}); got != "second malformed" {
		t.Errorf("got %q", got)
	}
}
