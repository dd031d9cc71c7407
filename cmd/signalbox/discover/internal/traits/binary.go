package traits

import (
	"encoding/base64"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// Strings shorter than these lengths may be valid hex or base64 by chance.
const minHexLength, minBase64Length = 4, 8

// mayHoldBytes reports whether c is named like a raw payload, or is too long for an address and is either unnamed or
// always different.
func mayHoldBytes(c *model.Column) bool {
	namedAsBytes := vocab.RawWord.MatchString(c.Name) || vocab.GenericValue.MatchString(c.Name) ||
		vocab.CalledBytes.MatchString(c.Name)
	alwaysNew := len(c.Stats.Distinct) > 1 && !c.Stats.Repeats
	if namedAsBytes || len(c.Stats.First()) <= LongToken {
		return namedAsBytes
	}
	knownName := vocab.PlaceWord.MatchString(c.Name) || vocab.TransientName.MatchString(c.Name) ||
		vocab.Technical.MatchString(c.Name)
	unexplained := !knownName && !model.NamesIt(c.Name, c.Stats) && !c.Stats.ArePerMessage()
	return vocab.OwnPlace.MatchString(c.From) || (alwaysNew && unexplained)
}

// ByteEncoding returns hex or base64 for a column of encoded bytes, and "" for others.
func ByteEncoding(c *model.Column) string {
	if c.Raw && !c.Split {
		return "hex"
	}

	used := c.Key || c.InTopic || c.Split
	text := c.Type == "STRING" && (c.Stats.Words != 0 || c.Stats.LooksLikeID)
	if used || !text {
		return ""
	}
	if strings.HasSuffix(c.Name, "_raw") || vocab.SignatureName.MatchString(c.Name) || !mayHoldBytes(c) {
		return ""
	}

	hexCount, base64Count, encoded := 0, 0, false // encoded means that some value cannot be an ordinary word
	for _, text := range c.Stats.Distinct {
		_, err := base64.StdEncoding.DecodeString(text)
		switch digits := strings.TrimPrefix(text, "0x"); {
		case len(digits) >= minHexLength && len(digits)%2 == 0 && vocab.Hexadecimal.MatchString(digits):
			hexCount++
		case err == nil && text != "":
			unlikeWord := (len(text) >= minBase64Length && vocab.DigitsOf(text) != "") || strings.Count(text, "A") > 2
			base64Count = base64Count + 1
			encoded = encoded || strings.ContainsAny(text, "=+/") || unlikeWord
		}
	}

	switch {
	case encoded && (hexCount+base64Count)*2 > len(c.Stats.Distinct):
		return "base64"
	case hexCount*2 > len(c.Stats.Distinct):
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
	return prose.Columns(names)
}

// LongToken is the length from which a string beside a device ID is taken for a message ID.
const LongToken = 20
