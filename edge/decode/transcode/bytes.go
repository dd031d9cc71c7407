package transcode

import (
	"encoding/hex"
	"fmt"
)

// HexFields names the fields whose bytes are always written in hexadecimal, even if they look like text.
type HexFields map[string]bool

// AllFields stands for every field in HexFields.
const AllFields = ""

// JSON is like the function JSON, with these fields in hexadecimal.
func (h HexFields) JSON(v any) ([]byte, error) {
	if len(h) > 0 {
		v = h.encode(v, h[AllFields])
	}
	return JSON(v)
}

// encode replaces the bytes in the selected fields of v with hexadecimal strings. named says that v is inside such a
// field. It may modify v.
func (h HexFields) encode(v any, named bool) any {
	switch v := v.(type) {
	case map[any]any:
		out := make(map[string]any, len(v))
		for key, field := range v {
			out[fmt.Sprint(key)] = field
		}
		return h.encode(out, named)
	case map[string]any:
		for key, field := range v {
			v[key] = h.encode(field, named || h[key])
		}
	case []any:
		for i := range v {
			v[i] = h.encode(v[i], named)
		}
	case []byte:
		if named {
			return hex.EncodeToString(v)
		}
	}
	return v
}
