package check

import (
	"slices"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/sql"
)

// Gateways forward Modbus registers unsigned: a freezer at -19.5 °C sends 65341.

// guessedSigns reports columns that were guessed to be signed.
func guessedSigns(s *model.Stream, _ *model.Readings) []model.Finding {
	list := slices.DeleteFunc(slices.Clone(s.Columns), func(c model.Column) bool {
		return c.Signed == 0 || c.HasSetting("signed")
	})
	if len(list) == 0 {
		return nil
	}
	return oneFinding("stream `%s`: there are values just below 65536 in %s. They are read as negative 16-bit "+
		"numbers, so 65535 becomes -1. If the values cannot be negative, use %s", s.Name, traits.ColumnList(list),
		s.FixFor(list[0].Name, "signed", "0"))
}

var south, west = vocab.Compile(`(?i)^s(outh)?$`), vocab.Compile(`(?i)^w(est)?$`)

// unappliedSigns reports signs that are sent apart from their numbers. Only the user can negate a column, because the
// next device may send its own minus.
func unappliedSigns(s *model.Stream, _ *model.Readings) (out []model.Finding) {
	negated := slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.Divide < 0 })
	for _, c := range s.Columns {
		flagLike := c.Type == "BOOLEAN" || len(c.Stats.First()) == 1 || c.Stats.First() == "-1"
		isSign := vocab.SignTerm.MatchString(c.Name) && len(c.Stats.Distinct) <= 2 && flagLike

		switch {
		case isSouthOrWest(s, &c):
			out = append(out,
				model.Findingf("stream `%s`: the messages mark coordinate `%s` as south or west, but it is stored as "+
					"a positive number, so maps show the wrong place. If all devices are in that hemisphere, negate "+
					"it with %s",
					s.Name, c.Name, s.FixFor(c.Name, "divide", "-1")))
		case isSign && !negated && s.MainValue() != nil:
			out = append(out,
				model.Findingf("stream `%s`: field `%s` (e.g. %s) may say whether `%s` is negative, but that column "+
					"is stored as sent. If so, replace `%[4]s` in the tables of pipeline.sql with if(%[5]s, -%[6]s, "+
					"%[6]s). If `%[4]s` is always negative, use %s instead",
					s.Name, c.Name, c.Stats.Examples(), s.MainValue().Name, negativeSQL(&c),
					sql.QuoteName(s.MainValue().Name),
					s.FixFor(s.MainValue().Name, "divide", "-1").String()))
		}
	}
	return out
}

// isSouthOrWest reports a positive coordinate with S or W as a suffix or in a separate field.
func isSouthOrWest(s *model.Stream, c *model.Column) bool {
	_, latitude, ok := traits.Coordinate(c)
	side := west
	if latitude {
		side = south
	}
	if positive := ok && c.Stats.Max > 0; !positive {
		return false
	}
	return side.MatchString(c.Unit) || (c.Stats.Min >= 0 && slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		return vocab.HemisphereTerm.MatchString(o.Name) && slices.ContainsFunc(o.Stats.Distinct, side.MatchString)
	}))
}

// negativeSQL is an example of the condition under which a sign column means minus.
func negativeSQL(c *model.Column) string {
	name := sql.QuoteName(c.Name)
	switch {
	case c.Type == "BOOLEAN":
		return name
	case c.Type == "STRING":
		return name + " = '-'"
	case c.Stats.Min < 0:
		return name + " < 0"
	}
	return name + " = 1"
}
