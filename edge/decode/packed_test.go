package decode

import (
	"bytes"
	"math"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"github.com/tinylib/msgp/msgp"
)

// What JSON says, CBOR and MessagePack say, too: each value arrives, also at the end, where texts have blanks and zeros taken off.
func TestPackedPayloads(t *testing.T) {
	message := map[string]any{"v": 31.5, "id": []byte{0xff, 0x01}, "list": []any{map[string]any{"n": "a", "x": int64(10)}, map[string]any{"n": "b", "x": int64(0)}}, "none": math.NaN()}
	columns := []Column{{Name: "v", From: "$.v", Type: "DOUBLE"}, {Name: "id", From: "$.id"}, {Name: "b", From: "$.list[?@.n=='b'].x", Type: "BIGINT"}, {Name: "none", From: "$.none", Type: "DOUBLE"}}
	inCBOR, err := cbor.Marshal(message)
	if err != nil {
		t.Fatal(err)
	}
	inMsgpack, err := msgp.AppendIntf(nil, message)
	if err != nil {
		t.Fatal(err)
	}
	for format, payload := range map[string][]byte{"cbor": inCBOR, "msgpack": inMsgpack} {
		d := newDecoder(t, Mapping{Topic: "x", Format: format, Stream: "s", Time: Time{From: "received"}, Columns: columns})
		if ok, _ := decode(d, "x", string(payload)); ok != 1 {
			t.Errorf("%s: %s", format, rows(d))
		} else if got := rows(d); !strings.Contains(got, "v=31.5 id=ff01 b=0\n") {
			t.Errorf("%s: %s", format, got)
		}
		for cut := range payload { // and no beginning of it is taken for the whole
			if ok, bad := decode(d, "x", string(payload[:cut])); ok != 0 || bad != 1 {
				t.Errorf("%s cut at %d: %d readings, %d refused", format, cut, ok, bad)
			}
			d.Take()
		}
		deep := bytes.Repeat([]byte{map[string]byte{"cbor": 0x81, "msgpack": 0x91}[format]}, 60_000) // lists in lists
		if ok, bad := decode(d, "x", string(deep)); ok != 0 || bad != 1 {
			t.Errorf("%s: nested lists: %d readings, %d refused", format, ok, bad)
		}
	}
}

func TestDecimalsOfCBORAndNilOfXML(t *testing.T) {
	price, err := cbor.Marshal(map[string]any{"v": map[string]any{"a": []any{nil, cbor.Tag{Number: 4, Content: []any{-2, 1234}}}}})
	if err != nil {
		t.Fatal(err)
	}
	for format, payload := range map[string]string{"cbor": string(price), "xml": `<v xmlns:xsi="x"><a xsi:nil="true"/><a>12.34</a></v>`} {
		d := newDecoder(t, Mapping{Topic: "x", Format: format, Stream: "s", Time: Time{From: "received"}, Columns: []Column{{Name: "a", From: "$.v.a[0]", Type: "DOUBLE"}, {Name: "b", From: "$.v.a[1]", Type: "DOUBLE"}}})
		decode(d, "x", payload)
		if got := rows(d); !strings.HasSuffix(got, " b=12.34\n") || strings.Contains(got, " a=") {
			t.Errorf("%s: %s", format, got)
		}
	}
}

// The fields of SenML have numbers in CBOR. What is no pack is refused.
func TestSenMLInJSONAndCBOR(t *testing.T) {
	inCBOR, err := cbor.Marshal([]map[int]any{{-2: "a/", -4: "Cel", -5: 0.1}, {0: "top", 2: 0.2}, {-2: "b/", 0: "wet", 1: "%RH", 2: 40}})
	if err != nil {
		t.Fatal(err)
	}
	d := newDecoder(t, Mapping{Topic: "x", Format: "senml", Stream: "s", Rows: "$", Time: Time{From: "received"},
		Columns: []Column{{Name: "bn", From: "@.bn"}, {Name: "n", From: "@.n"}, {Name: "u", From: "@.u"}, {Name: "v", From: "@.v", Type: "DOUBLE"}}})
	for _, pack := range []string{string(inCBOR), `[{"bn":"a/","bu":"Cel","bv":0.1},{"n":"top","v":0.2},{"bn":"b/","n":"wet","u":"%RH","v":40}]`} {
		ok, _ := decode(d, "x", pack)
		if got := rows(d); ok != 2 || !strings.Contains(got, "bn=a/ n=top u=Cel v=0.3\n") || !strings.Contains(got, "bn=b/ n=wet u=%RH v=40.1\n") {
			t.Errorf("%q: %s", pack, got)
		}
	}
	for _, wrong := range []string{`{"n":"top"}`, `[1]`, string(inCBOR[:9])} {
		if ok, bad := decode(d, "x", wrong); ok != 0 || bad != 1 {
			t.Errorf("%q: %d readings, %d refused", wrong, ok, bad)
		}
	}
}

// XML does not show that one element is a list.
func TestOneElementOfXMLIsAList(t *testing.T) {
	d := newDecoder(t, Mapping{Topic: "x", Format: "xml", Stream: "s", Time: Time{From: "received"}, Columns: []Column{{Name: "second", From: "$.v.a[1].n"}, {Name: "first", From: "$.v.a[0].n"}, {Name: "all", From: "sum($.v.a[*].n)", Type: "BIGINT"}}})
	decode(d, "x", `<v><a><n>7</n></a></v>`)
	if got := rows(d); !strings.HasSuffix(got, " first=7 all=7\n") || strings.Contains(got, "second") {
		t.Error(got)
	}
}

func TestNumbersAsKeysOfMessagePack(t *testing.T) {
	for payload, want := range map[string]int{"\x81\x01\x91\x81\xff\x07": 1, "\x81\xa11\x91\x81\xd0\xff\x07": 1, "\x81\x90\x07": 0, "\xdf\xff\xff\xff\xff\x01": 0} {
		d := newDecoder(t, Mapping{Topic: "x", Format: "msgpack", Stream: "s", Time: Time{From: "received"}, Columns: []Column{{Name: "v", From: "$['1'][0]['-1']", Type: "BIGINT"}}})
		if ok, bad := decode(d, "x", payload); ok != want || bad != 1-want || ok == 1 && !strings.HasSuffix(rows(d), " v=7\n") {
			t.Errorf("%q: %d readings, %d refused", payload, ok, bad)
		}
	}
}
