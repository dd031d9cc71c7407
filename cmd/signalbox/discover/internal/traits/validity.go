package traits

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/sql"
)

// Most probes are healthy while discover listens, so these rules anticipate how they report failures.

// Positions returns the latitudes and longitudes that come in pairs.
func Positions(s *model.Stream) (out []*model.Column) {
	for i := range s.Columns {
		if OtherCoordinate(s, &s.Columns[i]) != nil {
			out = append(out, &s.Columns[i])
		}
	}
	return out
}

// OtherCoordinate returns the longitude of a latitude or the latitude of a longitude, or nil if there is none.
func OtherCoordinate(s *model.Stream, c *model.Column) *model.Column {
	prefix, latitude, ok := Coordinate(c)
	for i := 0; ok && i < len(s.Columns); i++ {
		otherPrefix, otherIsLatitude, isCoordinate := Coordinate(&s.Columns[i])
		if isCoordinate && otherPrefix == prefix && otherIsLatitude != latitude {
			return &s.Columns[i]
		}
	}
	return nil
}

// Coordinate reports whether a column is a latitude or longitude, and returns the prefix of its name.
func Coordinate(c *model.Column) (prefix string, latitude, ok bool) {
	if c.Type != "DOUBLE" || c.Key || !vocab.Position.MatchString(c.Name) {
		return "", false, false
	}
	word := vocab.Position.FindStringSubmatch(c.Name)[0]
	return strings.TrimSuffix(c.Name, word), strings.Contains(word, "lat"), true
}

func IsTemperature(s *model.Stream, c *model.Column) bool {
	if c.Type != "DOUBLE" || !hasNumbers(c) {
		return false
	}
	return slices.Contains([]string{"°C", "°F", "℃", "℉"}, c.DisplayUnit) ||
		(slices.Contains([]string{"", "C", "F", "°"}, c.DisplayUnit) &&
			vocab.Temperature.MatchString(QuantityName(s, c)))
}

// MayBeProbe reports whether the numbers in c could be temperatures, and its name says nothing else, as with T1,
// evaporator or value.
func MayBeProbe(s *model.Stream, c *model.Column) bool {
	fractional := c.Type == "DOUBLE" && !c.Stats.Integers && hasNumbers(c)
	inRange := c.Stats.Min > MinProbeDegrees && c.Stats.Max <= maxProbeDegrees && c.Stats.Magnitude() > 1
	fits := fractional && inRange && c.Stats.Sentinel == 0
	otherUnit := c.DisplayUnit != "" && c.DisplayUnit != "C"
	if !fits || otherUnit || slices.ContainsFunc(strings.Split(QuantityName(s, c), "_"), namesOtherQuantity) {
		return false
	}
	aboutDevice := vocab.PowerSupply.MatchString(c.Name) || vocab.Position.MatchString(c.Name) ||
		vocab.Diagnostic.MatchString(c.Name)
	return !aboutDevice && !c.IsSetting() && len(s.Measurements()) <= FewMeans
}

// namesOtherQuantity reports whether word names a quantity, property or unit other than temperature.
func namesOtherQuantity(word string) bool {
	if len(word) < 2 || vocab.Temperature.MatchString(word) {
		return false
	}
	quantity := vocab.NamesQuantity(word) || vocab.QuantityWord.MatchString(word) || vocab.EndsInUnit.MatchString(word)
	return quantity || (vocab.PropertyWords()[word] && !vocab.GenericValue.MatchString(word))
}

// IsClimate reports whether c is a temperature or a humidity.
func IsClimate(s *model.Stream, c *model.Column) bool {
	return IsTemperature(s, c) || vocab.Humidity.MatchString(c.Name)
}

// QualityCondition returns the SQL condition that a value's quality field is not bad, or "" if it has none.
func QualityCondition(s *model.Stream, value *model.Column) string {
	if value.When != nil {
		return value.QualitySQL
	}

	for i := range s.Columns {
		c := &s.Columns[i]
		has := func(text string) bool {
			return slices.ContainsFunc(c.Stats.Distinct, func(v string) bool { return strings.EqualFold(v, text) })
		}
		switch name := sql.QuoteName(c.Name); {
		case c.Key || c == value || !isValidityFlagOf(s, c, value):
		case strings.HasSuffix(c.Name, "code"): // in an OPC UA status code, the highest bit means bad
			if c.Type == "STRING" && (has("0") || has("good")) {
				return fmt.Sprintf("coalesce(try_cast(%s AS BIGINT) < 2147483648, %[1]s NOT ILIKE 'bad%%', true)", name)
			}
		case vocab.ErrorName.MatchString(c.Name):
			setPoint := func(o model.Column) bool { return vocab.SetPoint.MatchString(o.Name) }
			twoCodes := c.Type == "DOUBLE" && c.Stats.Integers && len(c.Stats.Distinct) < 3
			errorCode := twoCodes && has("0") && !slices.ContainsFunc(s.Columns, setPoint)
			if errorCode || (c.Type == "BOOLEAN" && has("false")) {
				return "coalesce(" + name + " = " + map[string]string{"DOUBLE": "0", "BOOLEAN": "false"}[c.Type] + ", true)"
			}
		case vocab.LastPart(c.Name) == "stale":
			if c.Type == "BOOLEAN" {
				return "coalesce(NOT " + name + ", true)"
			}
		case vocab.LastPart(c.Name) == "fix" && c.Type == "STRING":
			return "coalesce(" + name + " NOT RLIKE '(?i)^no([^r]|$)|invalid', true)"
		case c.Name == "gps_status":
			if has("A") { // in NMEA, A means valid and V means void
				return "coalesce(" + name + " <> 'V', true)"
			}
		case c.Type == "BOOLEAN" && (has("true") || !vocab.QualityName.MatchString(c.Name)):
			return "coalesce(" + name + ", true)"
		case isUnsigned(c) && c.Stats.Max == 1 && !strings.HasPrefix(vocab.LastPart(c.Name), "q"):
			return "coalesce(" + name + " <> 0, true)"
		case c.Type == "STRING" && has("good") &&
			!vocab.GradedQuantity.MatchString(s.Drafts[0].Samples[0].Topic+" "+value.From):
			return "coalesce(" + name + " NOT ILIKE 'bad%', true)"
		case c.Type == "DOUBLE" && has("192"):
			return "coalesce(" + name + " >= 64, true)"
		}
	}

	return cmp.Or(currentLoopCondition(s, value), sensorHealthCondition(s, value))
}

const brokenWords = `(?i)^(cut.?off|(open|short).?circuit|circuit|broken|disconnected)$`

var (
	brokenWord = vocab.Compile(brokenWords)
	probeState = vocab.Compile(`^(sensor|probe)(_(status|state))?$`)
	satellites = vocab.Compile(`(^|_)(sats?|satellites)$`)
)

const (
	opcGood          = 192 // the code for good quality in OPC DA
	tooFewSatellites = 3   // a 3D fix needs more

	minLoopMilliamps, maxLoopMilliamps = 4, 21
)

// sensorHealthCondition returns the condition that a probe is not reported broken, or that a receiver sees satellites.
// A status word or satellite count is used only if it has already shown a failure.
func sensorHealthCondition(s *model.Stream, value *model.Column) string {
	needsFix := vocab.Position.MatchString(value.Name) || vocab.Altitude.MatchString(value.Name)
	for _, c := range s.Columns {
		status := c.Type == "STRING" && probeState.MatchString(c.Name)
		lostFix := c.Type == "DOUBLE" && c.Stats.Min == 0 && c.Stats.Max > tooFewSatellites
		switch {
		case c.Key, len(s.Drafts) != 1:
		case status && slices.ContainsFunc(c.Stats.Distinct, brokenWord.MatchString) && value == s.MainValue():
			return fmt.Sprintf("coalesce(%s NOT RLIKE '%s', true)", sql.QuoteName(c.Name), brokenWords)
		case c.Type == "BOOLEAN" && vocab.BrokenWire.MatchString(c.Name) && value == s.MainValue():
			return "coalesce(NOT " + sql.QuoteName(c.Name) + ", true)"
		case needsFix && satellites.MatchString(c.Name) && lostFix:
			return "coalesce(" + sql.QuoteName(c.Name) + " > 0, true)"
		}
	}
	return ""
}

// currentLoopCondition returns the condition that a 4-20 mA loop is intact (NAMUR NE 43), for the one value derived
// from its current.
func currentLoopCondition(s *model.Stream, value *model.Column) string {
	if len(s.Drafts) != 1 || !vocab.LoopTerm.MatchString(value.Name) {
		return ""
	}

	at := slices.IndexFunc(s.Columns, func(c model.Column) bool {
		inRange := c.Type == "DOUBLE" && c.Stats.Max >= minLoopMilliamps && c.Stats.Max < maxLoopMilliamps
		return inRange && vocab.LoopCurrent.MatchString(c.Name)
	})
	isUnrelated := func(c *model.Column) bool {
		return !vocab.LoopTerm.MatchString(c.Name) || vocab.PowerSupply.MatchString(c.Name)
	}

	if at < 0 || !slices.Equal(slices.DeleteFunc(s.Measurements(), isUnrelated), []*model.Column{value}) {
		return ""
	}
	return "coalesce(" + sql.QuoteName(s.Columns[at].Name) + " > 3.6, true)"
}

// isValidityFlagOf reports whether flag tells if value is valid. It must be named after the value, or be in the same or
// an enclosing object.
func isValidityFlagOf(s *model.Stream, flag, value *model.Column) bool {
	at := strings.LastIndexByte(flag.From, '.') + 1
	field := flag.From[at:]
	valuePath, within := strings.CutPrefix(value.From, flag.From[:at])
	if name := vocab.Snake(field); vocab.LikeValid.MatchString(name) {
		field = "valid"
		if (strings.Contains(name, "gps") || strings.Contains(name, "fix")) &&
			!vocab.Position.MatchString(value.Name) {
			return false
		}
		if strings.Contains(name, "sensor") || strings.Contains(name, "probe") {
			if main := s.MainValue(); main != nil && IsClimate(s, main) && !IsClimate(s, value) {
				return false // a current, for example, has another sensor
			}
		}
	}

	// A quality in words may be that of a product.
	opcQuality := strings.EqualFold(field, "quality") && flag.Stats.Max == opcGood && len(flag.Stats.Distinct) < 3
	switch match := vocab.ValidityTerm.FindStringSubmatch(vocab.Snake(field)); {
	case at == 0 || !within:
		return false
	case match != nil && match[1] != "":
		return match[1] == vocab.Snake(valuePath) && (match[2] == "valid" || IsClimate(s, value))
	case vocab.GenericValue.MatchString(valuePath): // both must come from one topic, if several fill the stream
		return vocab.QualityName.MatchString(field) &&
			(flag.Name == vocab.Snake(field) ||
				slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
					return t.HasColumn(flag.Name) && t.HasColumn(value.Name)
				}))
	case opcQuality && len(s.Drafts) == 1:
		return value.IsMeasurement()
	case match == nil || match[2] != "valid" || len(s.Drafts) > 1:
		return false
	case slices.ContainsFunc(s.Columns, func(c model.Column) bool { return vocab.VisitorTerm.MatchString(c.Name) }):
		return false
	}

	// Beside a position the flag refers to the GPS fix. The battery is measured without one.
	if slices.ContainsFunc(s.Columns, func(c model.Column) bool { return vocab.Position.MatchString(c.Name) }) {
		return vocab.Position.MatchString(value.Name)
	}
	quantity := vocab.NamesQuantity(value.Name) || vocab.SlowQuantity.MatchString(value.Name)
	return quantity && !vocab.PowerSupply.MatchString(value.Name) && !vocab.Diagnostic.MatchString(value.Name)
}

// HasBound reports whether c is valid only above payload.Coldest.
func HasBound(c *model.Column) bool {
	return strings.HasSuffix(c.ValidWhen, fmt.Sprint(" > ", payload.Coldest))
}

// MinProbeDegrees is the lowest reading of a common temperature probe.
const MinProbeDegrees = -60

// maxProbeDegrees is the highest reading of a common temperature probe.
const maxProbeDegrees = 125

// FarDegrees is more than a freezer cools between two readings.
const FarDegrees = 50

// SQLLeavesOut reports whether SQL text excludes the value x of a column.
func SQLLeavesOut(text, col string, x float64) bool {
	name := sql.QuoteName(col)
	_, list, _ := strings.Cut(text, name+" NOT IN (")
	list, _, _ = strings.Cut(list, ")")
	belowBound := x <= payload.Coldest && strings.Contains(text, fmt.Sprint(name, " > ", payload.Coldest))
	return belowBound || slices.Contains(strings.Split(list, ", "), prose.Number(x)) ||
		strings.Contains(text, fmt.Sprintf("nullif(%s, %s)", name, prose.Number(x)))
}

// PowerOn is the power-on value of a DS18B20, in °C.
const PowerOn = 85

// LeavesOut reports whether f is certainly a sentinel value of c.
func LeavesOut(c *model.Column, f float64) bool {
	return (f != 0 && f == c.Stats.Sentinel) ||
		slices.ContainsFunc(c.Sentinels, func(o model.Sentinel) bool { return o.Sure && o.Number == f })
}
