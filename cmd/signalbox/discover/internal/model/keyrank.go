package model

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// Rank classifies a column as a candidate for the device key.
type Rank int

const (
	RankNone     Rank = iota
	RankDevice        // the column is a key as soon as its values differ
	RankPart          // it names a part of a device, and is a key if its values alternate
	RankKind          // it names a measurement, and is a key if it resolves conflicts
	RankAnyName       // it is treated like RankKind, but reported as a guess
	RankPosition      // it is a list index, and a key if nothing else distinguishes the elements
	RankModel         // it is constant per device, and a key if device numbers are ambiguous
	RankUnlikely      // it is named like a value, and a key if it alternates and nothing else resolves conflicts
)

const (
	maxAbbreviation = 2   // a name up to this length is too short to be a word
	maxDataIDLength = 12  // longer strings in a data column are payloads
	minRadioHz      = 1e6 // a larger channel number is a frequency
	maxPhase        = 3   // the highest number of an electrical phase
	maxPhaseLength  = 3   // the longest name of an electrical phase
)

// keyCandidate is a column that is being ranked.
type keyCandidate struct {
	*Column
	name     string // the column's name, normalized
	distinct []string
}

// RankOf ranks a column by its name and its values.
func RankOf(c *Column) Rank {
	// Ignore the suffixes that avoid a clash with time or a keyword, as in in_value.
	name := strings.TrimSuffix(strings.Replace(vocab.Snake(c.Name), "time_2", "time", 1), "_value")
	k := keyCandidate{c, name, c.Stats.Distinct}
	switch {
	case strings.HasPrefix(c.From, "index("):
		return RankPosition
	case len(k.distinct) == 0, c.InTopic, c.AsJSON:
		return RankNone
	case k.isDerived(), k.isPayload(), k.holdsTimes():
		return RankNone
	case k.holdsBooleans(), c.Stats.NeverRepeat(), k.holdsMeasurements():
		return RankNone
	case k.isAttribute(), c.isDeviceSwitch(), c.isSensorValue():
		return RankNone
	}

	return k.rank()
}

// rank ranks a column whose values could be keys. The first matching case wins.
func (c keyCandidate) rank() Rank {
	name := c.name
	distinct := c.distinct
	isString := c.Type == "STRING"
	switch {
	case strings.HasSuffix(name, "_idx") && !vocab.DeviceWord.MatchString(strings.TrimSuffix(name, "_idx")):
		return RankPart
	case name == "number" && !isString:
		return RankPart
	case name == "rom" && vocab.IsHardID(distinct[0]): // a 1-Wire address
		return RankDevice
	case vocab.ModelName.MatchString(name):
		return RankModel
	case vocab.MessageKind.MatchString(name) && isString && !slices.ContainsFunc(distinct, vocab.IsID):
		return RankKind
	case c.isRadioOrPower():
		return RankNone
	case vocab.KindWord.MatchString(name) && !vocab.DeviceKey.MatchString(name):
		return RankKind
	case vocab.NamesUnits(name, distinct):
		return RankDevice
	case vocab.UnitName.MatchString(name) && c.Stats.AreUnits():
		return RankNone
	case name == "unit" && c.holdsNonUnitWords():
		return RankAnyName
	case vocab.CourseTerm.MatchString(name) && c.holdsProcessSteps():
		return RankNone
	case vocab.PersonWord.MatchString(name):
		return RankAnyName
	case c.holdsIDs() && len(name) <= maxAbbreviation && !vocab.DeviceWord.MatchString(name):
		return RankAnyName
	case vocab.CountWord.MatchString(name) && c.Stats.Words > 0 && c.holdsOnlyWords(): // a counter's name, not a count
		return RankAnyName
	case vocab.SenderTerm.MatchString(name) && c.Stats.Count-c.Stats.Nulls >= 2*len(distinct):
		return RankDevice // its values recur, as in Message: {ID: 4711}
	case vocab.DeviceKey.MatchString(name):
		return RankDevice
	case vocab.Sender.MatchString(name):
		return RankAnyName
	case c.IsPiece() && isString && !matchesAny(name, vocab.DeviceWord, vocab.UnitName): // it is named after its source
		return RankAnyName
	case vocab.TransientName.MatchString(strings.TrimSuffix(name, "_2")) && !strings.HasSuffix(name, "state_id"):
		return RankNone
	case vocab.PlaceWord.MatchString(name) && !strings.HasPrefix(name, "id_"):
		return RankPart
	case vocab.DeviceWord.MatchString(name), c.Key, vocab.EndsInID(name):
		return RankDevice
	case c.Tag:
		return RankKind
	case c.holdsIDs(): // whatever its name
		return RankAnyName
	case vocab.ActuatorName.MatchString(name) && c.holdsLabels():
		return RankPart
	case !isString && isKnownNonQuantity(name):
		return RankUnlikely
	case c.hasValueName(), !isString && startsWithQuantity(name):
		return RankNone
	case isString && c.Stats.Words < max(1, c.Stats.Count-c.Stats.Nulls-c.Stats.Unknown) && !c.Stats.LooksLikeID:
		return RankNone
	}

	return RankAnyName
}

func (c keyCandidate) isDerived() bool {
	conditional := c.When != nil || c.Else != ""
	return conditional || c.Split || c.Scaled
}

// isPayload reports whether the column holds the value of a message or list element itself, or raw data.
func (c keyCandidate) isPayload() bool {
	element := c.From == "$.value" || c.From == "@" || strings.HasSuffix(c.From, "[@]")
	whole := c.From == "$" || (element && c.Type != "STRING")
	raw := c.name == "raw" || (strings.HasSuffix(c.name, "data") && len(c.distinct[0]) > maxDataIDLength)
	return whole || raw || vocab.GenericValue.MatchString(c.name)
}

func (c keyCandidate) holdsTimes() bool {
	first := c.distinct[0]
	switch {
	case c.Type == "TIMESTAMP", vocab.TimeNames.MatchString(strings.TrimSuffix(c.name, "_raw")):
		return true
	case vocab.FullTime.MatchString(first) && strings.Contains(first, ":"), c.Stats.BeginsWithTime():
		return true
	}
	return vocab.ClockOnly.MatchString(first) && strings.Count(first, ":") == 2 && !vocab.IDWord.MatchString(c.name)
}

func (c keyCandidate) holdsBooleans() bool {
	opposites := len(c.distinct) > 1 && payload.Opposites(c.distinct[0], c.distinct[1])
	return c.Type == "BOOLEAN" || opposites || every(c.distinct, vocab.YesOrNo.MatchString)
}

// holdsMeasurements reports whether the column holds fractions, negative numbers, formatted values or coordinates.
func (c keyCandidate) holdsMeasurements() bool {
	v := c.Stats
	quotedFractions := v.Quoted == v.Count && !v.Integers && v.Min != v.Max
	switch {
	case c.Type != "STRING" && (!v.Integers || v.Min < 0):
		return true
	case quotedFractions && !slices.ContainsFunc(c.distinct, vocab.IsHardID) && len(c.distinct)*2 > v.Count:
		return true
	case every(c.distinct, func(s string) bool { return matchesAny(s, vocab.WithUnit, vocab.WithFraction) }):
		return true
	case len(c.distinct) > 2 && v.AreShown(), vocab.Point.MatchString(c.distinct[0]):
		return true
	}
	return vocab.LaterPlace.MatchString(c.From) && v.Words == 0 && v.Quoted == 0
}

// isAttribute reports whether the column is a count, a quality, a request ID or a previous value.
func (c keyCandidate) isAttribute() bool {
	isCount := vocab.HowManyOf.MatchString(c.name) && c.Stats.Words == 0
	return isCount || matchesAny(c.name, vocab.QualityTerm, vocab.RequestTerm) || vocab.PreviousValue.MatchString(c.From)
}

// isRadioOrPower reports whether the column is a signal, channel, input or output that is a quantity, not the number of
// a part.
func (c keyCandidate) isRadioOrPower() bool {
	if c.Stats.Words != 0 || vocab.IDWord.MatchString(c.name) {
		return false
	}
	tooLarge := c.Stats.Min > minRadioHz || (c.Stats.Min > vocab.MaxColumns && strings.HasSuffix(c.name, "put"))
	return strings.HasPrefix(c.name, "signal") || (vocab.PlaceWord.MatchString(c.name) && tooLarge)
}

func (c keyCandidate) holdsNonUnitWords() bool {
	return len(c.distinct) > 1 && c.Stats.Words == c.Stats.Count && !slices.ContainsFunc(c.distinct, vocab.MayBeUnit)
}

// holdsProcessSteps reports whether the values are the steps of a process, rather than parts such as electrical phases.
func (c keyCandidate) holdsProcessSteps() bool {
	if c.Stats.Words == 0 {
		return c.Stats.Min == 0 && c.Stats.Max > maxPhase
	}
	isElectrical := func(v string) bool { return len(v) <= maxPhaseLength || vocab.IsID(v) }
	return c.Stats.Words > 0 && (c.name != "phase" || !slices.ContainsFunc(c.distinct, isElectrical))
}

func (c keyCandidate) holdsIDs() bool {
	return c.Type == "STRING" && len(c.distinct) > 1 && c.Stats.AreIDs()
}

func (c keyCandidate) holdsOnlyWords() bool {
	return c.Type == "STRING" && c.Stats.Words == c.Stats.Count-c.Stats.Nulls
}

// holdsLabels reports whether the column holds several words or quoted positive integers, as in door: north or door:
// "2".
func (c keyCandidate) holdsLabels() bool {
	quotedNumbers := c.Stats.Integers && c.Stats.Min > 0 && c.Stats.Quoted == c.Stats.Count
	return len(c.distinct) > 1 && (c.holdsOnlyWords() || quotedNumbers)
}

func (c keyCandidate) hasValueName() bool {
	known := len(c.name) > maxAbbreviation && vocab.IsKnownWord(c.name) && !vocab.OwnPlace.MatchString(c.From)
	return known || matchesAny(c.name, vocab.ValueAttribute, vocab.Technical, vocab.Diagnostic) ||
		matchesAny(c.name, importantNames...)
}

func isKnownNonQuantity(name string) bool {
	return vocab.IsKnownWord(name) && !vocab.HasMeasurement(name) && !vocab.CoreQuantity.MatchString(name)
}

// startsWithQuantity reports whether the first word of name is a quantity, as in speed_kmph.
func startsWithQuantity(name string) bool {
	return vocab.CoreQuantity.MatchString(FirstWord(name)) && vocab.QuantityOf(name) != "" &&
		!vocab.IDWord.MatchString(name)
}

// importantNames matches the measurements that usually get alert thresholds, the most relevant first.
var importantNames = []vocab.Pattern{vocab.Compile(`temp|celsius|fahrenheit|^t_(air|cabinet|product)`),
	vocab.Compile(`humid|moisture`), vocab.Compile(`passengers|load|co2|level|pressure`),
	vocab.Compile(`power|watt|current|soc|battery`)}
