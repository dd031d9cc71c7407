package model

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
)

// ValueClock is that time.
type ValueClock struct {
	Column string        // "" if nobody has said one
	Oldest time.Duration // of the values when they came
}

// Sentinel is such a number.
type Sentinel struct {
	Number float64
	Beside string // a reading, "" if there is none
	Sure   bool
}

// Column is a column of a mapping. Each stage records its conclusions in its own embedded struct.
type Column struct {
	decode.Column
	Stats       *payload.Stats
	DisplayUnit string  // shown on the dashboard
	Key         bool    // part of the device key
	InTopic     bool    // comes from the topic
	AsJSON      bool    // a part of the message, kept as JSON text
	Split       bool    // a string whose pieces have their own columns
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
	Raw         bool // all bytes of a binary message
	Tag         bool // a line protocol tag
	ParentNulls int  // how often the enclosing object was null
	Relaxed     bool // became a string because some values were no numbers
}

// keyFacts come from the keys stage.
type keyFacts struct {
	KeyRejected bool // named like a device, but taken for a state
	KeyGuessed  bool // whether it is a key was a guess
	MaybeKey    bool // may identify the only device seen so far
}

// pivotFacts come from the pivot stage.
type pivotFacts struct {
	IsPivotValue bool   // holds the value of its name, not an attribute of that value
	EndsWithName bool   // is cleared by the next reading of its name that lacks it
	QualitySQL   string // SQL condition for good quality
}

// unitFacts come from the units stage.
type unitFacts struct {
	ValidWhen    string // SQL condition for valid values; empty if all are
	Sentinels    []Sentinel
	ScaleGuessed bool // its scale is a guess
	Numeric      bool // looked like an identifier, but is a number
}

// alertFacts come from the alerts stage.
type alertFacts struct {
	Timeout      time.Duration // alert after this long without a value; 0 if it may be sent only on change
	Watched      bool          // gets an alert when it stops
	Periodic     bool          // arrives at a steady interval
	Partial      bool          // only some devices have it
	Raised       bool          // reported an alarm during discovery
	IsMain       bool          // the main value of some devices
	SentWithMain bool          // an alarm sent with each main value, so its absence ends it
	Cleared      bool          // a string that a null clears
	Intermittent bool          // is sometimes missing, and gets its own timestamp
	OnlyOn       bool          // an alarm that is sent only while active
	Class        bool          // the category that a list element counts
	IsDelta      bool          // counts since the previous event
}

// userFacts come from --set.
type userFacts struct {
	OldName   string    // its name before it was renamed
	Settings  []Setting // how its values are read; these fix its type
	Clock     ValueClock
	Explained bool // other columns hold its content
}

func (c *Column) IsFlag() bool {
	return vocab.FlagName.MatchString(c.Name) || vocab.FailureTerm.MatchString(c.Name)
}

// IsDiagnostic reports a number about the radio or the program.
func (c *Column) IsDiagnostic() bool {
	return vocab.Diagnostic.MatchString(c.Name) && !vocab.NeverZero.MatchString(c.Name)
}

// RawNumber is a number of a column as the device wrote it.
func (c *Column) RawNumber(number float64) float64 {
	if c.Divide != 0 {
		return math.Round(number * c.Divide)
	}
	return number
}

func (c *Column) HasFractions() bool {
	return c.Stats.Min < c.Stats.Max && !c.Stats.Integers && !c.Key && !vocab.TimeNames.MatchString(c.Name)
}

// IsPiece reports a column that has a piece of a string. Other strings, such as a greeting, do not fit it and are
// counted.
func (c *Column) IsPiece() bool { return strings.HasPrefix(c.From, "part(") }

func (c *Column) IsUnitColumn() bool {
	return c.Type == "STRING" && !c.Key && (vocab.UnitName.MatchString(c.Name) || c.Stats.AreUnits() && c.From != "$")
}

// isSwitch reports a number that is 0 or 1, and whose name only ends as that of a device does: circulation_pump.
func (c *Column) isSwitch() bool {
	binary := c.Type != "STRING" && c.Stats.Min >= 0 && c.Stats.Max <= 1
	endsAsMachine := (c.Stats.Max == 0 || strings.Count(c.Name, "_") > 1) &&
		vocab.KindName.MatchString(vocab.LastPart(c.Name))
	idleActuator := c.Stats.Max == 0 && vocab.ActuatorName.MatchString(c.Name) && strings.HasPrefix(c.From, "$")
	return binary &&
		(vocab.LastPart(c.Name) != c.Name && (vocab.ActuatorName.MatchString(vocab.LastPart(c.Name)) || endsAsMachine) ||
			idleActuator)
}

// isSensorValue reports a number that is called after what measures it, and bytes: light_sensor, and the process data
// of IO-Link.
func (c *Column) isSensorValue() bool {
	symbol := c.Stats.Words == 0 && len(FirstWord(c.Name)) == 1 && strings.Contains("tuipv", FirstWord(c.Name)) &&
		vocab.KindName.MatchString(vocab.LastPart(c.Name)) // t_inverter
	return symbol ||
		vocab.IsKnownWord(FirstWord(c.Name)) &&
			(strings.HasSuffix(c.Name, "_sensor") || strings.HasSuffix(c.Name, "_probe")) && c.Stats.Words == 0 ||
		strings.HasSuffix(c.Name, "pdin")
}

// HasSetting reports a key that the user has said for a column.
func (c *Column) HasSetting(key string) bool {
	return slices.ContainsFunc(c.Settings, func(s Setting) bool { return s.Key == key })
}

// HasNoSentinels reports a column of which the user has said that each number is a reading.
func (c *Column) HasNoSentinels() bool { return c.HasSetting("no_value") && c.NoValue == nil }

// Undivided is a number of a column before divide and plus.
func (c *Column) Undivided(f float64) float64 {
	return math.Round((f-c.Plus)*cmp.Or(c.Divide, 1)*1e6) / 1e6
}

// AsNoValue is a number of a column as no_value has it.
func (c *Column) AsNoValue(f float64) string {
	if f = c.Undivided(f); f < 0 && c.Signed > 0 {
		f += math.Exp2(float64(c.Signed))
	}
	return prose.Number(f)
}

// IsMeasurement reports a number that a device may be there for: it has fractions, or its name says what it is.
func (c *Column) IsMeasurement() bool {
	return c.Type == "DOUBLE" && c.Stats.Min <= c.Stats.Max && (!c.Stats.AreIntegral() || vocab.NamesQuantity(c.Name)) &&
		!vocab.ElectronicsTerm.MatchString(c.Name) && !vocab.ComputerTerm.MatchString(c.Name) &&
		!vocab.PowerSupply.MatchString(c.Name) && !vocab.Diagnostic.MatchString(c.Name)
}

// SortOrder is a rank: devices, what people look for, the rest, what is technical.
func (c *Column) SortOrder() int {
	switch at := c.Importance(); {
	case c.Key:
		return 0
	case c.InTopic:
		return len(important) + 2
	case vocab.Technical.MatchString(c.Name), c.Split:
		return len(important) + 3
	case at >= 0:
		return at + 1
	}
	return len(important) + 1
}

// Importance is the place of its name among the important ones, -1 if it has none.
func (c *Column) Importance() int {
	return slices.IndexFunc(important, func(want vocab.Pattern) bool { return want.MatchString(c.Name) })
}

// MayBeNumbered reports numbers such as 1.0 and 2.0 that come again, and are not called as a value is.
func (c *Column) MayBeNumbered() bool {
	return c.Stats.ZeroFraction && c.Stats.Repeats && len(c.Stats.Distinct) > 1 && !vocab.NamesQuantity(c.Name) &&
		!vocab.GenericValue.MatchString(c.Name) && !vocab.UserSetting.MatchString(c.Name)
}

// HoldsNumbers reports a STRING column that holds numbers beside other values. The latest values have them as
// numbers, too.
func (c *Column) HoldsNumbers() bool {
	return c.Type == "STRING" && !c.InTopic &&
		(c.Stats.Mixed() && c.Stats.Others() || c.AsJSON && c.Stats.Numbers+c.Stats.Quoted > 0)
}

// Drifts reports fractions that are too many for what people choose.
func (c *Column) Drifts() bool { return c.HasFractions() && len(c.Stats.Distinct) > 3 && !c.Split }

func (c *Column) IsSetting() bool { return vocab.SettingTerm.MatchString(c.Name) && !c.Drifts() }

// IsCode reports a number that stands for a word. Any value may be called just state.
func (c *Column) IsCode() bool {
	return c.Stats.Integers && vocab.CodeTerm.MatchString(c.Name) && !vocab.NeutralLevel.MatchString(c.Name)
}

// IsTime reports numbers that are each a time of the last weeks, whatever they are called.
func (c *Column) IsTime() bool {
	return c.Stats.Min > 1e9 && len(c.Stats.Times) > 0 && c.Stats.AreRecent()
}

// IsCarrier reports the frequency of a radio in Hz. LoRa has another one for each message.
func (c *Column) IsCarrier() bool { return c.Stats.Min > 1e8 && strings.Contains(c.Name, "freq") }
