package transcode

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
)

// senmlLabels maps the integer labels of SenML in CBOR to their names in JSON (RFC 8428, table 4).
var senmlLabels = map[string]string{"-1": "bver", "-2": "bn", "-3": "bt", "-4": "bu", "-5": "bv", "-6": "bs",
	"0": "n", "1": "u", "2": "v", "3": "vs", "4": "vb", "5": "s", "6": "t", "7": "ut", "8": "vd"}

// fromSenML reads a SenML pack in JSON or CBOR, and returns its records with the base fields applied. A base field
// holds until the next one of the same name. A record that has only base fields is dropped.
func fromSenML(payload []byte) (any, error) {
	var pack any
	var err error
	if len(payload) > 0 && payload[0] >= 0x80 { // a CBOR array begins with such a byte, and JSON does not
		pack, err = fromCBOR(payload)
	} else {
		err = json.Unmarshal(payload, &pack)
	}
	if err == nil {
		pack, err = plainOf(pack, 0)
	}
	list, ok := pack.([]any)
	if err != nil || !ok {
		return nil, cmp.Or(err, errNoPack)
	}

	base := map[string]any{}
	out := []any{}
	for _, element := range list {
		fields, ok := element.(map[string]any)
		if !ok {
			return nil, errNoPack
		}

		record := map[string]any{}
		for label, v := range fields {
			switch name := cmp.Or(senmlLabels[label], label); name {
			case "bver":
			case "bn", "bt", "bu", "bv", "bs":
				base[name] = v
			default:
				record[name] = v
			}
		}
		if len(record) > 0 {
			out = append(out, resolved(record, base))
		}
	}
	return out, nil
}

var errNoPack = errors.New("it must be a list of records")

// resolved applies the base fields to a record. bn and bt are copied as they are, bu is the default of u, and bv and bs
// are added to v and s.
func resolved(record, base map[string]any) map[string]any {
	for name, b := range base {
		// Without its b, the name of a base field is that of the record's own field: bv belongs to v.
		switch own, has := record[name[1:]]; {
		case name == "bn", name == "bt":
			record[name] = b
		case name == "bu" && !has:
			record["u"] = b
		case name != "bu" && own != nil:
			record[name[1:]] = sum(b, own)
		}
	}
	return record
}

// sum adds two numbers and rounds to 15 significant digits, so that 0.1 plus 0.2 is 0.3. It returns nil if either is
// not a number.
func sum(a, b any) any {
	x, first := strconv.ParseFloat(fmt.Sprint(a), 64)
	y, second := strconv.ParseFloat(fmt.Sprint(b), 64)
	if first != nil || second != nil {
		return nil
	}
	return json.Number(strconv.FormatFloat(x+y, 'g', 15, 64))
}
