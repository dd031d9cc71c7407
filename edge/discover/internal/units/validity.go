package units

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/sql"
)

// cutProbe is what the most usual one says then.
const cutProbe = -127

// setValidity gives measurements and positions the conditions under which they count.
func setValidity(s *model.Stream) {
	at := traits.Positions(s)
	counting := slices.Concat(s.Measurements(), at)
	for i := range s.Columns {
		c := &s.Columns[i]
		if !slices.Contains(counting, c) && c.Sentinels == nil {
			if c.IsPivotValue && c.Type == "BOOLEAN" { // a switch that could not be read is no "off"
				c.ValidWhen = traits.QualityCondition(s, c)
			}
			continue
		}
		if c.HasNoSentinels() { // unless its message says that it is bad
			c.ValidWhen = traits.QualityCondition(s, c)
			continue
		}
		when := []string{traits.QualityCondition(s, c), sentinelSQL(c)}
		if other := cmp.Or(traits.OtherCoordinate(s, c), otherOfClimate(s, c)); other != nil &&
			(c.From == "$" || c.When != nil) && vocab.Position.MatchString(c.Name) { // which comes apart from the other
			when = append(when, sql.QuoteName(c.Name)+" <> 0")
		} else if other != nil { // a receiver without a fix, a sensor that does not answer
			when = append(when,
				fmt.Sprintf("(%s <> 0 OR coalesce(%s <> 0, true))", sql.QuoteName(c.Name), sql.QuoteName(other.Name)))
		}
		// without a fix it is 0, too
		if vocab.Altitude.MatchString(c.Name) && len(at) == 2 && len(s.Drafts) == 1 && c.Type == "DOUBLE" && c.When == nil {
			when = append(when,
				fmt.Sprintf("(%s <> 0 OR coalesce(%s <> 0, true))", sql.QuoteName(c.Name), sql.QuoteName(at[0].Name)))
		}
		if traits.IsTemperature(s, c) && !c.Stats.Integers && c.Stats.Max < 150 && traits.IsLoRa(s) { // 0x7FFF in hundredths
			when = append(when, sql.QuoteName(c.Name)+" NOT IN (327.6, 327.67)")
		}
		if traits.IsTemperature(s, c) && (c.Stats.Min > payload.Coldest+9 && (c.Scaled || c.DisplayUnit != "") ||
			!c.Stats.Integers && (c.Stats.Min > payload.Coldest+9 || c.Stats.Min < -273)) {
			when = append(when, fmt.Sprintf("%s > %d", sql.QuoteName(c.Name), payload.Coldest))
		} else if absent := c.Stats.Min > c.Stats.Max && c.Sentinels != nil &&
			vocab.Temperature.MatchString(traits.QuantityName(s, c)); (absent || traits.IsTemperature(s, c)) &&
			(c.Stats.Min > traits.MinProbeDegrees || !c.Stats.AreIntegral()) && c.Stats.Sentinel != cutProbe { // integers may be tenths
			when = append(when, fmt.Sprintf("%s NOT IN (%d)", sql.QuoteName(c.Name), cutProbe))
		} else if traits.MayBeProbe(s, c) {
			when = append(when, fmt.Sprintf("%s NOT IN (%d, -999, -3276.8)", sql.QuoteName(c.Name), cutProbe))
		}
		c.ValidWhen = strings.Join(slices.DeleteFunc(when, func(w string) bool { return w == "" }), " AND ")
	}
}

// otherOfClimate is the humidity beside the one temperature of a message, or the other way round; nil if there is
// none. Both are 0 only when their sensor fails.
func otherOfClimate(s *model.Stream, c *model.Column) *model.Column {
	var pair []*model.Column
	for _, m := range s.Measurements() {
		if m.Type == "DOUBLE" && traits.IsClimate(s, m) {
			pair = append(pair, m)
		}
	}
	at := slices.Index(pair, c)
	if len(pair) != 2 || at < 0 || traits.IsTemperature(s, pair[0]) == traits.IsTemperature(s, pair[1]) ||
		len(s.Drafts) > 1 || pair[0].Stats.Count != pair[1].Stats.Count {
		return nil
	}
	return pair[1-at]
}

// splitPath parts the path of a column into the object that holds it and its own name.
func splitPath(c *model.Column) (holder, name string) {
	at := strings.LastIndexByte(c.From, '.') + 1
	return c.From[:at], c.From[at:]
}
