package decode

import (
	"cmp"
	"slices"

	"signalbox/edge/decode/framing"
	"signalbox/edge/decode/transcode"
)

// Declared returns the format and the max_bytes of the mappings of a topic; format is "" if there is none. A
// compressed payload has the format "bytes". Any goroutine may call it.
func (d *Decoder) Declared(topic string) (format string, maxBytes int) {
	first := d.mappingOf(topic)
	if first == nil {
		return "", 0
	}

	maxBytes = first.MaxBytes
	for _, i := range slices.Concat(first.turns...) {
		maxBytes = min(maxBytes, d.maps[i].MaxBytes)
	}

	if first.Encoding != "" {
		return "bytes", maxBytes
	}
	return cmp.Or(first.packed, first.Format, "line_protocol"), maxBytes
}

// declareBinary adds the field that a path reads with hex() to m.hex. The bytes of that field are then converted to
// hexadecimal even if they look like text.
func (m *mapping) declareBinary(p *path) {
	readsHex := p.bytes != nil && p.bytes.coding == "hex"
	if !readsHex || p.part != nil || p.pieces != nil {
		return
	}
	if m.Bytes == "" && slices.Contains([]string{"protobuf", "cbor", "msgpack", "sparkplug"}, m.packed) {
		p.bytes.unchecked = m
	}

	// The field is the last key of the path, or of each alternative of first(). A path without a key selects all
	// fields.
	for ; p != nil; p = p.or {
		name := transcode.AllFields
		for _, st := range p.steps {
			if st.kind == stepKey {
				name = st.key
			}
		}
		m.alwaysHex(name)
	}
}

func (m *mapping) alwaysHex(field string) {
	if m.hex == nil {
		m.hex = transcode.HexFields{}
	}
	m.hex[field] = true
}

// unframeJSON removes a schema-registry prefix.
func unframeJSON(payload []byte) ([]byte, *refusal) {
	_, text, framed := framing.CutSchemaID(payload)
	if framed && transcode.Binary(trim(text)) {
		return payload, &refusal{Malformed, "not JSON: if this is Avro or Protobuf from a schema registry, set registry in the source"}
	}
	return text, nil
}

// fromProtobuf decodes a message, with or without a schema-registry prefix.
func (m *mapping) fromProtobuf(payload []byte) (v any, err error) {
	if _, rest, framed := framing.CutSchemaID(payload); framed {
		if _, payload, err = framing.CutIndexes(rest); err != nil {
			return nil, err
		}
	}
	return m.message.Decode(payload, false)
}
