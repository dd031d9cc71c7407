package registry

import (
	"encoding/json"
	"fmt"
	"math/big"
	"time"

	"github.com/twmb/avro"

	"signalbox/edge/decode/framing"
	"signalbox/edge/decode/protobuf"
	"signalbox/edge/decode/transcode"
)

// decoder turns what follows the schema ID into JSON.
type decoder func(payload []byte) ([]byte, error)

// allHex renders every bytes field as hexadecimal in JSON.
var allHex = transcode.HexFields{transcode.AllFields: true}

func protobufDecoder(text string, refs []reference) (decoder, error) {
	imports := map[string]string{}
	for _, ref := range refs {
		imports[ref.name] = ref.text
	}
	schema, err := protobuf.ParseWith(text, imports)
	if err != nil {
		return nil, err
	}

	return func(payload []byte) ([]byte, error) {
		indexes, payload, err := framing.CutIndexes(payload)
		if err != nil {
			return nil, err
		}
		message, err := schema.At(indexes)
		if err != nil {
			return nil, err
		}
		v, err := message.Decode(payload, false /* strict */)
		if err != nil {
			return nil, err
		}
		return allHex.JSON(v)
	}, nil
}

func avroDecoder(text string, refs []reference) (decoder, error) {
	var named avro.SchemaCache
	for _, ref := range refs {
		if _, err := named.Parse(ref.text); err != nil {
			return nil, fmt.Errorf("%s: %w", ref.name, err)
		}
	}
	schema, err := named.Parse(text)
	if err != nil {
		return nil, err
	}

	return func(payload []byte) ([]byte, error) {
		var v any
		rest, err := schema.Decode(payload, &v)
		if err != nil {
			return nil, err
		}
		if len(rest) > 0 {
			return nil, fmt.Errorf("%d bytes are left over", len(rest))
		}
		return allHex.JSON(fromLogical(v))
	}, nil
}

// fromLogical converts the values of Avro logical types whose default JSON form no column could read.
func fromLogical(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for name, field := range v {
			v[name] = fromLogical(field)
		}
	case []any:
		for i := range v {
			v[i] = fromLogical(v[i])
		}
	case *big.Rat:
		digits, _ := v.FloatPrec()
		return json.Number(v.FloatString(digits))
	case time.Time:
		return v.Format(time.RFC3339Nano)
	case time.Duration: // a time of day
		return v.Seconds()
	case [16]byte:
		return fmt.Sprintf("%x-%x-%x-%x-%x", v[:4], v[4:6], v[6:8], v[8:10], v[10:])
	}
	return v
}
