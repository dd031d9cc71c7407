package units

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/sql"
)

const (
	disconnectedProbe = -127 // what a disconnected DS18B20, the most common probe, sends
	maxLoRaDegrees    = 150  // below this, 327.67 cannot be a reading
	coldestMargin     = 9    // the degrees by which readings must stay above payload.Coldest
)

// setValidity sets the conditions under which measurements and positions are valid.
func setValidity(s *model.Stream) {
	positions := traits.Positions(s)
	checked := slices.Concat(s.Measurements(), positions)
	for i := range s.Columns {
		c := &s.Columns[i]
		if !slices.Contains(checked, c) && c.Sentinels == nil {
			if c.IsPivotValue && c.Type == "BOOLEAN" { // an unreadable switch is not "off"
				c.ValidWhen = traits.QualityCondition(s, c)
			}
			continue
		}
		if c.HasNoSentinels() { // only a quality field can invalidate it
			c.ValidWhen = traits.QualityCondition(s, c)
			continue
		}

		conditions := []string{traits.QualityCondition(s, c), sentinelSQL(c)}
		other := cmp.Or(traits.OtherCoordinate(s, c), climatePartner(s, c))
		arrivesAlone := c.From == "$" || c.When != nil
		if other != nil && arrivesAlone && vocab.Position.MatchString(c.Name) {
			conditions = append(conditions, sql.QuoteName(c.Name)+" <> 0")
		} else if other != nil { // both are 0 if a receiver has no fix, or a sensor does not answer
			conditions = append(conditions,
				fmt.Sprintf("(%s <> 0 OR coalesce(%s <> 0, true))", sql.QuoteName(c.Name), sql.QuoteName(other.Name)))
		}

		isAltitude := vocab.Altitude.MatchString(c.Name) && c.Type == "DOUBLE" && c.When == nil
		if isAltitude && len(positions) == 2 && len(s.Drafts) == 1 { // the altitude is also 0 without a fix
			conditions = append(conditions,
				fmt.Sprintf("(%s <> 0 OR coalesce(%s <> 0, true))", sql.QuoteName(c.Name),
					sql.QuoteName(positions[0].Name)))
		}

		moderateDecimals := !c.Stats.Integers && c.Stats.Max < maxLoRaDegrees
		if traits.IsTemperature(s, c) && moderateDecimals && traits.IsLoRa(s) { // exclude 0x7FFF in hundredths
			conditions = append(conditions, sql.QuoteName(c.Name)+" NOT IN (327.6, 327.67)")
		}

		conditions = append(conditions, probeCondition(s, c))
		c.ValidWhen = strings.Join(slices.DeleteFunc(conditions, func(w string) bool { return w == "" }), " AND ")
	}
}

// probeCondition returns the condition that excludes the error codes of a temperature probe, or "".
func probeCondition(s *model.Stream, c *model.Column) string {
	v, temperature := c.Stats, traits.IsTemperature(s, c)
	inDegrees := c.Scaled || c.DisplayUnit != "" || !v.Integers
	neverColdest := inDegrees && v.Min > payload.Coldest+coldestMargin
	impossiblyCold := !v.Integers && v.Min < absoluteZero
	if temperature && (neverColdest || impossiblyCold) {
		return fmt.Sprintf("%s > %d", sql.QuoteName(c.Name), payload.Coldest)
	}

	onlySentinels := v.Min > v.Max && c.Sentinels != nil && vocab.Temperature.MatchString(traits.QuantityName(s, c))
	isProbe := temperature || onlySentinels
	codeStandsOut := v.Min > traits.MinProbeDegrees || !v.AreIntegral() // integers may be tenths
	switch {
	case isProbe && codeStandsOut && v.Sentinel != disconnectedProbe:
		return fmt.Sprintf("%s NOT IN (%d)", sql.QuoteName(c.Name), disconnectedProbe)
	case traits.MayBeProbe(s, c):
		return fmt.Sprintf("%s NOT IN (%d, -999, -3276.8)", sql.QuoteName(c.Name), disconnectedProbe)
	}
	return ""
}

// climatePartner returns the other column of a message's only temperature and humidity pair, or nil. Both are 0 only
// when their sensor fails.
func climatePartner(s *model.Stream, c *model.Column) *model.Column {
	var pair []*model.Column
	for _, m := range s.Measurements() {
		if m.Type == "DOUBLE" && traits.IsClimate(s, m) {
			pair = append(pair, m)
		}
	}

	at := slices.Index(pair, c)
	if len(pair) != 2 || at < 0 || len(s.Drafts) > 1 {
		return nil
	}

	sameQuantity := traits.IsTemperature(s, pair[0]) == traits.IsTemperature(s, pair[1])
	if sameQuantity || pair[0].Stats.Count != pair[1].Stats.Count {
		return nil
	}
	return pair[1-at]
}

// splitPath splits the path of a column into the parent object and the field name.
func splitPath(c *model.Column) (parent, name string) {
	at := strings.LastIndexByte(c.From, '.') + 1
	return c.From[:at], c.From[at:]
}
