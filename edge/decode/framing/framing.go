// Package framing reads the prefix that schema-registry serializers put before a payload. It does not contact a
// registry.
package framing

import (
	"encoding/binary"
	"errors"
)

// CutSchemaID removes the zero byte and the four-byte schema ID. Neither JSON nor Protobuf can begin with a zero byte.
func CutSchemaID(payload []byte) (id uint32, rest []byte, found bool) {
	if len(payload) < 5 || payload[0] != 0 {
		return 0, payload, false
	}
	return binary.BigEndian.Uint32(payload[1:]), payload[5:], true
}

var errIndexes = errors.New("the schema-registry prefix has no valid message indexes")

// CutIndexes removes what follows the schema ID in Protobuf: the path to the message type within its file.
func CutIndexes(payload []byte) (indexes []int, rest []byte, err error) {
	count, n := binary.Varint(payload)
	if n <= 0 || count < 0 {
		return nil, nil, errIndexes
	}

	rest = payload[n:]
	if count == 0 { // This is shorthand for the first message type.
		return []int{0}, rest, nil
	}

	for range count {
		index, n := binary.Varint(rest)
		if n <= 0 || int(index) < 0 {
			return nil, nil, errIndexes
		}
		indexes = append(indexes, int(index))
		rest = rest[n:]
	}
	return indexes, rest, nil
}
