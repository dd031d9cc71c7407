package traits

import (
	"encoding/base64"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
)

// mayHoldBytes reports a column that is called so, or that is too long for an address and has no name or always
// another text.
func mayHoldBytes(c *model.Column) bool {
	namedAsBytes := vocab.RawWord.MatchString(c.Name) || vocab.GenericValue.MatchString(c.Name) ||
		vocab.CalledBytes.MatchString(c.Name)
	alwaysNew := len(c.Stats.Distinct) > 1 && !c.Stats.Repeats
	unknownName := !model.NamesIt(c.Name, c.Stats) && !vocab.PlaceWord.MatchString(c.Name) &&
		!vocab.TransientName.MatchString(c.Name) && !vocab.Technical.MatchString(c.Name)
	return namedAsBytes ||
		len(c.Stats.First()) > LongToken &&
			(vocab.OwnPlace.MatchString(c.From) || alwaysNew && unknownName && !c.Stats.ArePerMessage())
}

// ByteEncoding is how a column has bytes as text: hex or base64; "" if it has none.
func ByteEncoding(c *model.Column) string {
	if c.Raw && !c.Split {
		return "hex"
	}
	if c.Type != "STRING" || c.Key || c.InTopic || c.Split || c.Stats.Words == 0 && !c.Stats.LooksLikeID ||
		strings.HasSuffix(c.Name, "_raw") || vocab.SignatureName.MatchString(c.Name) || !mayHoldBytes(c) {
		return ""
	}
	hex, other, signed := 0, 0, false // signed: one of them is no word
	for _, text := range c.Stats.Distinct {
		_, err := base64.StdEncoding.DecodeString(text)
		switch digits := strings.TrimPrefix(text, "0x"); {
		case len(digits) > 3 && len(digits)%2 == 0 && vocab.Hexadecimal.MatchString(digits):
			hex++
		case err == nil && text != "":
			other, signed = other+1, signed || strings.ContainsAny(text, "=+/") ||
				len(text) > 7 && vocab.DigitsOf(text) != "" || strings.Count(text, "A") > 2
		}
	}
	switch {
	case signed && (hex+other)*2 > len(c.Stats.Distinct):
		return "base64"
	case hex*2 > len(c.Stats.Distinct):
		return "hex"
	}
	return ""
}

// ColumnList lists some columns for a finding.
func ColumnList(list []model.Column) string {
	var names []string
	for _, c := range list {
		names = append(names, c.Name)
	}
	return prose.Clean(strings.Join(names, ", "), prose.MaxListLength)
}

// LongToken is the length from which a string beside the name of a device is that of a message.
const LongToken = 20
