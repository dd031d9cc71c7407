// Package transcode converts CBOR, MessagePack, XML, SenML and NMEA payloads to JSON, so that a path means the same in
// every format. It does not evaluate paths itself.
package transcode

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/fxamacker/cbor/v2"
	"github.com/tinylib/msgp/msgp"
)

// Bounds of a document.
const (
	MaxDepth  = 32
	MaxValues = 1 << 14
)

// Formats has the decoder of each format, by name.
var Formats = map[string]func([]byte) (any, error){"cbor": fromCBOR, "msgpack": fromMsgpack, "xml": fromXML,
	"senml": fromSenML, "nmea": fromNMEA}

// JSON encodes a decoded payload as JSON. It may modify v.
func JSON(v any) ([]byte, error) {
	v, err := plainOf(v, 0)
	if err != nil {
		return nil, err
	}
	return json.Marshal(v)
}

var cborReader = func() cbor.DecMode {
	m, err := cbor.DecOptions{MaxNestedLevels: MaxDepth, MaxArrayElements: MaxValues, MaxMapPairs: MaxValues}.DecMode()
	if err != nil {
		panic(err) // the options are constant
	}
	return m
}()

func fromCBOR(payload []byte) (v any, err error) {
	err = cborReader.Unmarshal(payload, &v)
	return narrowed(v), err
}

// narrowed restores the 32-bit floats that the CBOR library has widened. Otherwise 21.3 would become
// 21.299999237060547.
func narrowed(v any) any {
	// A number up to this length may have been meant to its last digit, and is left alone.
	const longest = len("-1.234567891e+00")

	switch v := v.(type) {
	case map[any]any:
		out := make(map[any]any, len(v))
		for key, member := range v {
			out[key] = narrowed(member)
		}
		return out
	case []any:
		for i := range v {
			v[i] = narrowed(v[i])
		}
	case float64:
		if float64(float32(v)) == v && v != math.Trunc(v) && len(strconv.FormatFloat(v, 'e', -1, 64)) > longest {
			return float32(v)
		}
	}
	return v
}

func fromMsgpack(payload []byte) (any, error) {
	v, rest, err := nextMsgpack(payload, 0)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes are left over", len(rest))
	}
	return v, err
}

// nextMsgpack decodes one value, and returns the remaining bytes. It decodes maps itself, because the library accepts
// only string keys, and small devices use integers.
func nextMsgpack(b []byte, depth int) (any, []byte, error) {
	kind := msgp.NextType(b)
	header := msgp.ReadArrayHeaderBytes
	each := uint64(1) // values per entry: a map has a key and a value
	switch {
	case depth > MaxDepth:
		return nil, b, fmt.Errorf("nested deeper than %d", MaxDepth)
	case kind == msgp.MapType:
		header = msgp.ReadMapHeaderBytes
		each = 2
	case kind != msgp.ArrayType:
		return msgp.ReadIntfBytes(b)
	}

	n, b, err := header(b)
	list := []any{}
	// The list is not preallocated, because the header may claim more than the payload has.
	for err == nil && uint64(len(list)) < each*uint64(n) {
		var v any
		v, b, err = nextMsgpack(b, depth+1)
		list = append(list, v)
	}
	if err != nil || kind == msgp.ArrayType {
		return list, b, err
	}

	members := make(map[string]any, n)
	for i := 0; i < len(list); i += 2 {
		switch key := list[i].(type) {
		case []byte:
			members[string(key)] = list[i+1]
		case string, int64, uint64:
			members[fmt.Sprint(key)] = list[i+1]
		default:
			return nil, b, errors.New("a key is neither a text nor a whole number")
		}
	}
	return members, b, nil
}

// plainOf converts v to values that JSON can represent. Keys become strings, bytes become text or hexadecimal, and NaN
// and infinity become null.
func plainOf(v any, depth int) (any, error) {
	if depth > MaxDepth {
		return nil, fmt.Errorf("nested deeper than %d", MaxDepth)
	}

	var err error
	switch v := v.(type) {
	case map[any]any:
		out := make(map[string]any, len(v))
		for key, member := range v {
			if out[fmt.Sprint(key)], err = plainOf(member, depth+1); err != nil {
				return nil, err
			}
		}
		return out, nil
	case map[string]any:
		for key, member := range v {
			if v[key], err = plainOf(member, depth+1); err != nil {
				return nil, err
			}
		}
	case []any:
		for i := range v {
			if v[i], err = plainOf(v[i], depth+1); err != nil {
				return nil, err
			}
		}
	case []byte:
		if utf8.Valid(v) && !Binary(v) {
			return string(v), nil
		}
		return hex.EncodeToString(v), nil
	case cbor.Tag:
		// Tag 4 is a decimal fraction: an exponent of ten, and a mantissa.
		if pair, ok := v.Content.([]any); ok && v.Number == 4 && len(pair) == 2 {
			if f, err := strconv.ParseFloat(fmt.Sprintf("%de%d", pair[1], pair[0]), 64); err == nil {
				return f, nil
			}
		}
		return plainOf(v.Content, depth+1)
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return nil, nil
		}
	case float32:
		if f := float64(v); math.IsNaN(f) || math.IsInf(f, 0) {
			return nil, nil
		}
	}
	return v, nil
}

// Binary reports whether a payload has control characters other than tabs and line ends. Text in a legacy encoding is
// not binary.
func Binary(payload []byte) bool {
	return bytes.ContainsFunc(payload, func(r rune) bool { return r < ' ' && r != '\n' && r != '\r' && r != '\t' })
}

// fromXML converts the root element to an object with one field, which is named after that element.
func fromXML(payload []byte) (any, error) {
	d := xml.NewDecoder(bytes.NewReader(payload))
	d.CharsetReader = func(_ string, in io.Reader) (io.Reader, error) { return in, nil } // the payload is already UTF-8

	for {
		t, err := d.Token()
		if err == io.EOF {
			return nil, errors.New("there is no element")
		}
		if err != nil {
			return nil, err
		}
		if e, ok := t.(xml.StartElement); ok {
			v, err := element(d, e, 0)
			return map[string]any{e.Name.Local: v}, err
		}
	}
}

// element converts an element to an object of its attributes and children. Children with the same name become an array.
// An element that has only text becomes that string. If it also has attributes or children, the text is in the field
// "value".
func element(d *xml.Decoder, e xml.StartElement, depth int) (any, error) {
	if depth > MaxDepth {
		return nil, fmt.Errorf("nested deeper than %d", MaxDepth)
	}

	out := map[string]any{}
	text := strings.Builder{}
	for _, a := range e.Attr {
		if a.Name.Local == "nil" && a.Name.Space != "" && a.Value == "true" { // xsi:nil marks a null value
			return nil, d.Skip()
		}
		if a.Name.Space != "xmlns" && a.Name.Local != "xmlns" {
			out[a.Name.Local] = a.Value
		}
	}

	for {
		t, err := d.Token()
		if err != nil {
			return nil, err
		}
		switch t := t.(type) {
		case xml.CharData:
			text.Write(t)
		case xml.StartElement:
			v, err := element(d, t, depth+1)
			if err != nil {
				return nil, err
			}
			have, again := out[t.Name.Local]
			if list, ok := have.([]any); ok {
				v = append(list, v)
			} else if again {
				v = []any{have, v}
			}
			out[t.Name.Local] = v
		case xml.EndElement:
			content := strings.TrimSpace(text.String())
			if len(out) == 0 {
				return content, nil
			}
			if content != "" {
				out["value"] = content
			}
			return out, nil
		}
	}
}
