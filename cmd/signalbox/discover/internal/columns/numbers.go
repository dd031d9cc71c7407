package columns

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// piecesWithComma splits a string whose number has a decimal comma.
func piecesWithComma(text string) []vocab.Piece {
	list := vocab.Pieces(strings.Replace(text, ",", ".", 1))
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].Number {
			list[i].Text = strings.Replace(list[i].Text, ".", ",", 1)
			break
		}
	}
	return list
}

// ambiguousSeparator matches numbers whose separator may be a decimal or a thousands separator.
var ambiguousSeparator = vocab.Compile(`^[+-]?[1-9]\d{0,2}[.,]\d{3}([^\d.,].*)?$`)

// maxWithFixedDecimals bounds the values that are assumed never to need a thousands separator.
const maxWithFixedDecimals = 100

// showsDecimalMark reports whether the strings of a field are evidence for a decimal separator.
func showsDecimalMark(v *payload.Stats, mark string) bool {
	quotedFraction := v.Quoted > 0 && !v.Integers && v.Localized+v.Units == 0
	pointWithUnit := v.Units > 0 && v.Decimal == "" && strings.Contains(v.First(), ".")
	usesPoint := quotedFraction || (pointWithUnit && !ambiguousSeparator.MatchString(v.First()))
	if mark == "." && usesPoint {
		return true
	}
	return v.Decimal == mark && hasUnambiguous(v, ",")
}

// hasUnambiguous reports whether a value contains the separator and can be read in only one way.
func hasUnambiguous(v *payload.Stats, mark string) bool {
	return slices.ContainsFunc(v.Distinct, func(text string) bool {
		return strings.Contains(text, mark) && !ambiguousSeparator.MatchString(text)
	})
}

// chooseDecimalMark decides what a value such as 1,234 means when no other value of the column shows it. It uses the
// device's other fields as evidence.
func (dr *drafter) chooseDecimalMark(stream string, c *model.Column, all []model.Candidate) {
	uses := func(decimal string) bool {
		return slices.ContainsFunc(all, func(s model.Candidate) bool { return showsDecimalMark(s.Stats, decimal) })
	}
	marked := func(v string) bool { return strings.ContainsAny(v, ".,") }

	quotedField := c.Type == "DOUBLE" && c.Stats.Numbers == 0 && c.From != "$"
	if quotedField && !slices.ContainsFunc(c.Stats.Distinct, marked) && uses(",") {
		// A value that is 967 now may be sent as 1.204 later.
		c.Decimal = ","
		return
	}

	if c.Units != nil && !slices.ContainsFunc(c.Stats.Distinct, func(text string) bool {
		return mayHaveThousands(c.Stats, text)
	}) {
		return
	}

	mark := ","
	word := "comma"
	other := "."
	pointMayGroup := func() bool {
		if quotedField && !vocab.Position.MatchString(c.Name) && usesDecimalComma(all) {
			return true
		}
		if c.Unit == "" {
			return false
		}
		return uses(",") || (vocab.InThousands()[c.Unit] && !uses("."))
	}
	if c.Decimal == "" && pointMayGroup() {
		mark = "."
		word = "point"
		other = ","
	} else if !strings.HasPrefix(c.Decimal, ",") {
		return
	}

	at := slices.IndexFunc(c.Stats.Distinct, func(v string) bool { return strings.Contains(v, mark) })
	if at < 0 {
		return
	}

	if hasUnambiguous(c.Stats, mark) {
		points := func(s model.Candidate) bool {
			plainNumber := s.Stats.Numbers > 0 ||
				(s.Stats.Quoted > 0 && !ambiguousSeparator.MatchString(s.Stats.First()))
			return !s.Stats.Integers && plainNumber && s.Stats.Localized+s.Stats.Units == 0
		}
		mayBeTwoValues := mark == "," && c.Unit == "" && !c.Stats.CommaCertain
		if mayBeTwoValues && slices.ContainsFunc(all, points) {
			dr.Note(model.NumberFormat, stream, "column `%s` has values such as `%s`. The comma is read as a decimal "+
				"separator, although the device's other numbers use a point. If these are two values, give each a "+
				"column in edge.yaml, using part() as described in docs/mapping.md", c.Name,
				prose.Clean(c.Stats.Distinct[at], 30))
		}
		return
	}

	separatesThousands := uses(other) || c.Units != nil ||
		slices.ContainsFunc(c.Stats.Distinct, threeDigitNumber.MatchString)
	role := "decimal"
	opposite := other
	if separatesThousands {
		role = "thousands"
		opposite = mark
	}
	dr.Note(model.NumberFormat, stream, "column `%s` has values such as `%s`, in which the %s could separate decimals "+
		"or thousands. It is read as a %s separator. If that is wrong, use %s",
		c.Name, prose.Clean(c.Stats.Distinct[at], 30), word, role,
		model.Setting{Stream: stream, Column: c.Name, Key: "decimal", Value: opposite})

	if separatesThousands {
		c.Decimal = other
		c.Stats.Min = math.Inf(1)
		c.Stats.Max = math.Inf(-1)
		for _, text := range c.Stats.Distinct {
			if f, ok := c.Stats.ParseInUnit(text, other); ok {
				c.Stats.Min = min(c.Stats.Min, f)
				c.Stats.Max = max(c.Stats.Max, f)
			}
		}
	} else if mark == "," && c.Stats.Magnitude() < maxWithFixedDecimals &&
		!slices.ContainsFunc(c.Stats.Distinct, func(v string) bool { return !vocab.BehindComma.MatchString(v) }) {
		// The device always sends decimals, so the point in a later 12.375 will not separate thousands.
		c.Decimal = decode.LastMark
	}
}

// threeDigitNumber matches numbers that are just too small for a thousands separator, such as 992 beside 1,001.
var threeDigitNumber = vocab.Compile(`^-?[1-9]\d\d([^\d.,]|$)`)

// usesDecimalComma reports whether a changing field has a decimal comma, and no string clearly has a decimal point.
func usesDecimalComma(all []model.Candidate) bool {
	comma := func(s model.Candidate) bool {
		return s.Stats.Decimal == "," && len(s.Stats.Distinct) > 2 && hasUnambiguous(s.Stats, ",")
	}
	point := func(s model.Candidate) bool { return s.Stats.Quoted > 0 && hasUnambiguous(s.Stats, ".") }
	return slices.ContainsFunc(all, comma) && !slices.ContainsFunc(all, point)
}

// mayHaveThousands reports whether a string may contain a thousands separator. That requires the smallest unit: 1.020 W
// may have one, but 1.020 kW beside 993 W does not.
func mayHaveThousands(s *payload.Stats, text string) bool {
	_, unit, _, _ := payload.ParseQuantity(text)
	return ambiguousSeparator.MatchString(text) &&
		cmp.Or(s.Multiples[unit], 1) <= min(1, slices.Min(slices.Collect(maps.Values(s.Multiples))))
}
