package model

import (
	"slices"
	"strings"

	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// What a column is called says where to look for a key first.

// Rank is how much the name of a column says that it tells devices apart.
type Rank int

const (
	RankNone     Rank = iota
	RankDevice        // a key as soon as it differs
	RankPart          // a part of a device: a key when it goes to and fro
	RankKind          // what is measured: a key when it ends contradictions
	RankAnyName       // the same, and it is reported as a guess
	RankPosition      // the place in a list, when nothing else tells its elements apart
	RankModel         // what never changes on a device: a key when its number does not tell devices apart
	RankUnlikely      // it is named as a value is: a key when it goes to and fro and nothing else ends contradictions
)

// RankOf judges a column by its name and by what it holds.
func RankOf(c *Column) Rank {
	name := strings.TrimSuffix(strings.Replace(vocab.Snake(c.Name), "time_2", "time", 1), "_value") // in_value
	distinct := c.Stats.Distinct
	derived := c.When != nil || c.Split || c.Scaled || c.Else != ""
	element := c.From == "$.value" || c.From == "@" || strings.HasSuffix(c.From, "[@]")
	isValue := c.From == "$" || element && c.Type != "STRING" || vocab.GenericValue.MatchString(name) || name == "raw"
	isTime := c.Type == "TIMESTAMP" || vocab.TimeNames.MatchString(strings.TrimSuffix(name, "_raw"))
	switch {
	case strings.HasPrefix(c.From, "index("):
		return RankPosition
	case derived, isValue, isTime, c.InTopic, c.AsJSON, c.Type == "BOOLEAN", len(distinct) == 0, c.Stats.NeverRepeat(),
		len(distinct) > 1 && payload.Opposites(distinct[0], distinct[1]):
		return RankNone
	case vocab.FullTime.MatchString(distinct[0]) && strings.Contains(distinct[0], ":"), c.Stats.BeginsWithTime(),
		vocab.ClockOnly.MatchString(distinct[0]) && strings.Count(distinct[0], ":") == 2 &&
			!vocab.IDWord.MatchString(name), strings.HasSuffix(name, "data") && len(distinct[0]) > 12:
		return RankNone
	case c.Type != "STRING" && (!c.Stats.Integers || c.Stats.Min < 0),
		c.Stats.Quoted == c.Stats.Count && !c.Stats.Integers && c.Stats.Min != c.Stats.Max &&
			!slices.ContainsFunc(distinct, vocab.IsHardID) && len(distinct)*2 > c.Stats.Count,
		!slices.ContainsFunc(distinct, func(v string) bool { return !vocab.YesOrNo.MatchString(v) }):
		return RankNone
	case !slices.ContainsFunc(distinct, func(v string) bool {
		return !vocab.WithUnit.MatchString(v) && !vocab.WithFraction.MatchString(v)
	}), len(distinct) > 2 && c.Stats.AreShown():
		return RankNone
	case vocab.LaterPlace.MatchString(c.From) && c.Stats.Words == 0 && c.Stats.Quoted == 0,
		vocab.QualityTerm.MatchString(name), vocab.Point.MatchString(distinct[0]),
		vocab.HowManyOf.MatchString(name) && c.Stats.Words == 0, vocab.RequestTerm.MatchString(name), c.isSwitch(),
		c.isSensorValue(), vocab.PreviousValue.MatchString(c.From):
		return RankNone
	case strings.HasSuffix(name, "_idx") && !vocab.DeviceWord.MatchString(strings.TrimSuffix(name, "_idx")),
		name == "number" && c.Type != "STRING":
		return RankPart
	case name == "rom" && vocab.IsHardID(distinct[0]): // of 1-Wire
		return RankDevice
	case vocab.ModelName.MatchString(name):
		return RankModel
	case vocab.MessageKind.MatchString(name) && c.Type == "STRING" && !slices.ContainsFunc(distinct, vocab.IsID):
		return RankKind
	case strings.HasPrefix(name, "signal") && !vocab.IDWord.MatchString(name) && c.Stats.Words == 0,
		vocab.PlaceWord.MatchString(name) && !vocab.IDWord.MatchString(name) && c.Stats.Words == 0 &&
			(c.Stats.Min > 1e6 || c.Stats.Min > vocab.MaxColumns && strings.HasSuffix(name, "put")): // of a radio, or power
		return RankNone
	case vocab.KindWord.MatchString(name) && !vocab.DeviceKey.MatchString(name):
		return RankKind
	case vocab.NamesUnits(name, distinct):
		return RankDevice
	case vocab.UnitName.MatchString(name) && c.Stats.AreUnits():
		return RankNone
	case name == "unit" && len(distinct) > 1 && c.Stats.Words == c.Stats.Count &&
		!slices.ContainsFunc(distinct, vocab.MayBeUnit):
		return RankAnyName
	case vocab.CourseTerm.MatchString(name) && c.Stats.Words == 0 && c.Stats.Min == 0 && c.Stats.Max > 3,
		vocab.CourseTerm.MatchString(name) && c.Stats.Words > 0 &&
			(name != "phase" || !slices.ContainsFunc(distinct, func(v string) bool { return len(v) < 4 || vocab.IsID(v) })):
		return RankNone
	case vocab.PersonWord.MatchString(name),
		c.Type == "STRING" && len(distinct) > 1 && c.Stats.AreIDs() && len(name) < 3 && !vocab.DeviceWord.MatchString(name):
		return RankAnyName
	case vocab.CountWord.MatchString(name) && c.Type == "STRING" && c.Stats.Words > 0 &&
		c.Stats.Words == c.Stats.Count-c.Stats.Nulls: // what counts, not how many
		return RankAnyName
	case vocab.SenderTerm.MatchString(name) && c.Stats.Count-c.Stats.Nulls >= 2*len(distinct): // it comes again: Message: {ID: 4711}
		return RankDevice
	case vocab.DeviceKey.MatchString(name):
		return RankDevice
	case vocab.Sender.MatchString(name),
		c.IsPiece() && c.Type == "STRING" && !vocab.DeviceWord.MatchString(name) && !vocab.UnitName.MatchString(name): // it is named as its text is
		return RankAnyName
	case vocab.TransientName.MatchString(strings.TrimSuffix(name, "_2")) && !strings.HasSuffix(name, "state_id"):
		return RankNone
	case vocab.PlaceWord.MatchString(name) && !strings.HasPrefix(name, "id_"):
		return RankPart
	case vocab.DeviceWord.MatchString(name), c.Key, vocab.EndsInID(name):
		return RankDevice
	case c.Tag:
		return RankKind
	case c.Type == "STRING" && len(distinct) > 1 && c.Stats.AreIDs(): // whatever its name is
		return RankAnyName
	case vocab.ActuatorName.MatchString(name) && len(distinct) > 1 &&
		(c.Type == "STRING" && c.Stats.Words == c.Stats.Count-c.Stats.Nulls ||
			c.Stats.Integers && c.Stats.Min > 0 && c.Stats.Quoted == c.Stats.Count): // door: north, door: "2"
		return RankPart
	case vocab.IsKnownWord(name) && c.Type != "STRING" && !vocab.HasMeasurement(name) &&
		!vocab.CoreQuantity.MatchString(name):
		return RankUnlikely
	case len(name) > 2 && vocab.IsKnownWord(name) && !vocab.OwnPlace.MatchString(c.From),
		vocab.ValueAttribute.MatchString(name), vocab.Technical.MatchString(name), vocab.Diagnostic.MatchString(name),
		slices.ContainsFunc(important, func(w vocab.Pattern) bool { return w.MatchString(name) }):
		return RankNone
	case c.Type != "STRING" && vocab.CoreQuantity.MatchString(FirstWord(name)) && vocab.QuantityOf(name) != "" &&
		!vocab.IDWord.MatchString(name): // speed_kmph
		return RankNone
	case c.Type == "STRING" && c.Stats.Words < max(1, c.Stats.Count-c.Stats.Nulls-c.Stats.Unknown) && !c.Stats.LooksLikeID:
		return RankNone
	}
	return RankAnyName
}

// Numbers that people set limits for, the best first.
var important = []vocab.Pattern{vocab.Compile(`temp|celsius|fahrenheit|^t_(air|cabinet|product)`),
	vocab.Compile(`humid|moisture`), vocab.Compile(`passengers|load|co2|level|pressure`),
	vocab.Compile(`power|watt|current|soc|battery`)}
