package model

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// ValueClock is the timestamp of one value, which may be older than its message.
type ValueClock struct {
	Column string        // empty unless the user set one
	Oldest time.Duration // the greatest age of a value on receipt
}

// Sentinel is a number that means "no value".
type Sentinel struct {
	Number float64
	Beside string // a real reading for comparison, or "" if there is none
	Sure   bool   // the number is certainly a sentinel, so the tables exclude it
}

// Column is a column of a mapping. Each stage records its conclusions in its own embedded struct.
type Column struct {
	decode.Column
	Stats       *payload.Stats
	DisplayUnit string  // the unit that the dashboard shows
	Key         bool    // the column is part of the device key
	InTopic     bool    // its value comes from the topic
	AsJSON      bool    // it holds a part of the message as JSON text
	Split       bool    // it is a string whose pieces have their own columns
	KeyFixed    bool    // a profile or the user decides whether it is a key
	UserKey     bool    // the user made it a key
	Scaled      bool    // its scale is known
	PivotOf     *Column // for a pivoted column, the one that holds the values of all names

	payloadFacts
	keyFacts
	pivotFacts
	unitFacts
	alertFacts
	userFacts
}

// payloadFacts come from drafting and the trial run.
type payloadFacts struct {
	Raw         bool // it holds all bytes of a binary message
	Tag         bool // it is a line protocol tag
	ParentNulls int  // how often the enclosing object was null
	Relaxed     bool // it became a string because some values were not numbers
}

// keyFacts come from the keys stage.
type keyFacts struct {
	KeyRejected bool // it is named like a device, but was taken for a state
	KeyGuessed  bool // whether it is a key was a guess
	MaybeKey    bool // it may identify the only device seen so far
}

// pivotFacts come from the pivot stage.
type pivotFacts struct {
	IsPivotValue bool   // it holds the value of its name, not an attribute of that value
	EndsWithName bool   // it is cleared by the next reading of its name that lacks it
	QualitySQL   string // the SQL condition for good quality
}

// unitFacts come from the units stage.
type unitFacts struct {
	ValidWhen    string // the SQL condition for valid values; empty if all are valid
	Sentinels    []Sentinel
	ScaleGuessed bool // its scale is a guess
	Numeric      bool // it looked like an identifier, but is a number
}

// alertFacts come from the alerts stage.
type alertFacts struct {
	Timeout      time.Duration // alert after this long without a value; 0 if it may be sent only on change
	Watched      bool          // it gets an alert when it stops arriving
	Periodic     bool          // it arrives at a steady interval
	Partial      bool          // only some devices have it
	Raised       bool          // it reported an alarm during discovery
	IsMain       bool          // it is the main value of some devices
	SentWithMain bool          // it is an alarm that is sent with each main value, so its absence ends it
	Cleared      bool          // it is a string that a null clears
	Intermittent bool          // it is sometimes missing, and gets its own timestamp
	OnlyOn       bool          // it is an alarm that is sent only while active
	Class        bool          // it holds the category that a list element counts
	IsDelta      bool          // it counts since the previous event
}

// userFacts come from --set.
type userFacts struct {
	OldName   string    // its name before it was renamed
	Settings  []Setting // how its values are read; these fix its type
	Clock     ValueClock
	Explained bool // other columns hold its content
}

// IsFlag reports whether the column is named like a field that tells whether a reading succeeded.
func (c *Column) IsFlag() bool {
	return vocab.FlagName.MatchString(c.Name) || vocab.FailureTerm.MatchString(c.Name)
}

// IsDiagnostic reports whether the column is a radio or firmware metric.
func (c *Column) IsDiagnostic() bool {
	return vocab.Diagnostic.MatchString(c.Name) && !vocab.NeverZero.MatchString(c.Name)
}

// RawNumber reverses the column's divisor.
func (c *Column) RawNumber(number float64) float64 {
	if c.Divide != 0 {
		return math.Round(number * c.Divide)
	}
	return number
}

// HasFractions reports whether the column has varying numbers with decimals, and is neither a key nor a time.
func (c *Column) HasFractions() bool {
	varies := c.Stats.Min < c.Stats.Max
	if !varies || c.Stats.Integers {
		return false
	}
	return !c.Key && !vocab.TimeNames.MatchString(c.Name)
}

// IsPiece reports whether the column is extracted from a string. Strings that do not match, such as a greeting, are
// counted.
func (c *Column) IsPiece() bool { return strings.HasPrefix(c.From, "part(") }

// IsUnitColumn reports whether the column holds the unit of another one.
func (c *Column) IsUnitColumn() bool {
	if c.Type != "STRING" || c.Key {
		return false
	}
	return vocab.UnitName.MatchString(c.Name) || (c.Stats.AreUnits() && c.From != "$")
}

// isDeviceSwitch reports whether the column is a 0/1 value whose name ends like a device name, such as
// circulation_pump.
func (c *Column) isDeviceSwitch() bool {
	binary := c.Type != "STRING" && c.Stats.Min >= 0 && c.Stats.Max <= 1
	last := vocab.LastPart(c.Name)
	endsAsMachine := (c.Stats.Max == 0 || strings.Count(c.Name, "_") > 1) && vocab.KindName.MatchString(last)
	endsAsDevice := last != c.Name && (vocab.ActuatorName.MatchString(last) || endsAsMachine)
	idleActuator := c.Stats.Max == 0 && vocab.ActuatorName.MatchString(c.Name) && strings.HasPrefix(c.From, "$")
	return binary && (endsAsDevice || idleActuator)
}

// isSensorValue reports whether the column is a number named after its source (light_sensor, t_inverter), or IO-Link
// process data.
func (c *Column) isSensorValue() bool {
	if strings.HasSuffix(c.Name, "pdin") {
		return true
	}
	if c.Stats.Words != 0 {
		return false
	}

	first := FirstWord(c.Name)
	isSymbol := len(first) == 1 && strings.Contains("tuipv", first)
	if isSymbol && vocab.KindName.MatchString(vocab.LastPart(c.Name)) {
		return true
	}
	return vocab.IsKnownWord(first) && (strings.HasSuffix(c.Name, "_sensor") || strings.HasSuffix(c.Name, "_probe"))
}

// HasSetting reports whether the user set a key for the column.
func (c *Column) HasSetting(key string) bool {
	return slices.ContainsFunc(c.Settings, func(s Setting) bool { return s.Key == key })
}

// HasNoSentinels reports whether the user declared every number a valid reading.
func (c *Column) HasNoSentinels() bool { return c.HasSetting("no_value") && c.NoValue == nil }

// Undivided returns a value as it was before divide and plus.
func (c *Column) Undivided(f float64) float64 {
	return math.Round((f-c.Plus)*cmp.Or(c.Divide, 1)*1e6) / 1e6
}

// AsNoValue formats a value for no_value, which lists values as sent.
func (c *Column) AsNoValue(f float64) string {
	f = c.Undivided(f)
	if f < 0 && c.Signed > 0 {
		f += math.Exp2(float64(c.Signed))
	}
	return prose.Number(f)
}

// hasDoubles reports whether c is a DOUBLE column with at least one number.
func (c *Column) hasDoubles() bool { return c.Type == "DOUBLE" && c.Stats.Min <= c.Stats.Max }

// IsMeasurement reports whether the column is a number that a device may exist to measure. Such a number has fractions
// or is named as a quantity.
func (c *Column) IsMeasurement() bool {
	isQuantity := c.hasDoubles() && (!c.Stats.AreIntegral() || vocab.NamesQuantity(c.Name))
	return isQuantity &&
		!matchesAny(c.Name, vocab.ElectronicsTerm, vocab.ComputerTerm, vocab.PowerSupply, vocab.Diagnostic)
}

// SortOrder ranks columns for display. Keys come first, then important measurements, ordinary columns, topic levels and
// technical values.
func (c *Column) SortOrder() int {
	switch at := c.Importance(); {
	case c.Key:
		return 0
	case c.InTopic:
		return len(importantNames) + 2
	case vocab.Technical.MatchString(c.Name), c.Split:
		return len(importantNames) + 3
	case at >= 0:
		return at + 1
	}
	return len(importantNames) + 1
}

// Importance returns the index of the first pattern in importantNames that matches the name, or -1.
func (c *Column) Importance() int {
	return slices.IndexFunc(importantNames, func(want vocab.Pattern) bool { return want.MatchString(c.Name) })
}

// MayBeNumbered reports whether the column has recurring numbers such as 1.0 and 2.0, and is not named like a value.
func (c *Column) MayBeNumbered() bool {
	recurs := c.Stats.ZeroFraction && c.Stats.Repeats && len(c.Stats.Distinct) > 1
	return recurs && !vocab.NamesQuantity(c.Name) && !matchesAny(c.Name, vocab.GenericValue, vocab.UserSetting)
}

// HoldsNumbers reports whether c is a STRING column that mixes numbers with other values. The table of latest values
// also exposes them as numbers.
func (c *Column) HoldsNumbers() bool {
	if c.Type != "STRING" || c.InTopic {
		return false
	}
	numbersInJSON := c.AsJSON && c.Stats.Numbers+c.Stats.Quoted > 0
	return (c.Stats.Mixed() && c.Stats.Others()) || numbersInJSON
}

const (
	maxSettingValues = 3
	minUnixSeconds   = 1e9
	minCarrierHz     = 1e8
)

// Drifts reports whether the column has too many distinct fractions to be a setting.
func (c *Column) Drifts() bool {
	return c.HasFractions() && len(c.Stats.Distinct) > maxSettingValues && !c.Split
}

func (c *Column) IsSetting() bool { return vocab.SettingTerm.MatchString(c.Name) && !c.Drifts() }

// IsCode reports whether the column is an integer enumeration. A generic name such as state is not enough.
func (c *Column) IsCode() bool {
	return c.Stats.Integers && vocab.CodeTerm.MatchString(c.Name) && !vocab.NeutralLevel.MatchString(c.Name)
}

// IsTime reports whether the column holds recent Unix timestamps, whatever its name.
func (c *Column) IsTime() bool {
	return c.Stats.Min > minUnixSeconds && len(c.Stats.Times) > 0 && c.Stats.AreRecent()
}

// IsCarrier reports whether the column is a radio frequency in Hz. LoRa changes it with each message.
func (c *Column) IsCarrier() bool {
	return c.Stats.Min > minCarrierHz && strings.Contains(c.Name, "freq")
}
