// Package traits answers the questions about streams and columns that several stages ask.
package traits

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/sql"
)

// NewField is a value of messages that no column reads.
type NewField struct {
	model.Candidate
	In     []int // the messages that have it
	Known  bool  // one of their topics gives readings already, of more than a battery
	Read   bool  // one of its messages gives any
	Shaped bool  // other messages have an array or object there

	Stream string         // that it is to fill
	Like   *decode.Column // that reads it on another topic, nil if none
}

// Unsettled are the columns that change within a row at no steady interval, come again, and are not called as values
// are.
func Unsettled(s *model.Stream, e *model.Readings, keys []int, rank func(int) model.Rank) (out []int) {
	for i, c := range s.Columns {
		r := rank(i)
		switch {
		case len(out) == model.MaxPaired, r == model.RankNone, r == model.RankPosition, slices.Contains(keys, i),
			IsStop(s, &c), IsPassage(s, &c):
		case r == model.RankUnlikely && !vocab.ActuatorName.MatchString(c.Name),
			r > model.RankKind && c.Type == "DOUBLE" && (len(c.Stats.Distinct) > MaxRooms || c.Stats.Max <= 1): // a measurement, or off and on
		case vocab.EventAttribute.MatchString(c.Name) && (r > model.RankKind || !s.HasValue()):
		default:
			if k := e.Sequence(keys, i); k.Returns > 0 && k.Changes > 2 && !k.Even &&
				e.KeysRepeat(slices.Concat(keys, []int{i})) {
				out = append(out, i)
			}
		}
	}
	return out
}

// MaxRooms is how many numbers still look like names when nothing else speaks for that.
const MaxRooms = 8

// Applies reports a column that is the exponent of another one.
func Applies(s *model.Stream, exponent *model.Column) bool {
	return slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		return c.Exponent != "" && c.Exponent == exponent.From
	})
}

// HasRowTimes reports rows that have times of their own: their places in a list say nothing.
func HasRowTimes(t *model.Draft) bool {
	return t.Every != "" || strings.HasPrefix(t.Time.From, "@.") || strings.HasPrefix(t.Time.From, "@[") ||
		strings.Contains(t.Time.Plus, "@.") || strings.HasPrefix(t.Time.From, "key(")
}

// ExplainingColumn finds a column that is no key, whatever it is called, although the measurements only stop jumping
// with it; -1 if there is none. sure wants values that come as those of devices do, too.
func ExplainingColumn(s *model.Stream, e *model.Readings, keys, refused []int, sure bool) int {
	for i := range s.Columns {
		c := &s.Columns[i]
		if slices.Contains(keys, i) || slices.Contains(refused, i) || c.KeyGuessed || !MayName(c) {
			continue
		}
		k := e.Sequence(keys, i)
		if k.Returns < 2 || k.Even && !k.InTurn || ContradictionsResolved(e, s, keys, i) == 0 {
			continue
		}
		if !sure || c.Type == "STRING" && !c.Stats.AreUnits() && e.SideBySide(k, keys, i) {
			return i
		}
	}
	return -1
}

func Without(keys []int, c int) []int {
	return slices.DeleteFunc(slices.Clone(keys), func(k int) bool { return k == c })
}

// FarDegrees is more than a freezer cools between two readings.
const FarDegrees = 50

func SqlLeavesOut(text, col string, x float64) bool {
	name := sql.QuoteName(col)
	_, list, _ := strings.Cut(text, name+" NOT IN (")
	list, _, _ = strings.Cut(list, ")")
	return slices.Contains(strings.Split(list, ", "), prose.Number(x)) ||
		strings.Contains(text, fmt.Sprintf("nullif(%s, %s)", name, prose.Number(x))) ||
		x <= payload.Coldest && strings.Contains(text, fmt.Sprint(name, " > ", payload.Coldest))
}

// ByTens is 1, 2 or 3 for numbers of which one is about ten, a hundred or a thousand times the other, else 0.
func ByTens(x, y float64) float64 {
	tens := math.Abs(math.Log10(math.Abs(y / x)))
	if whole := math.Round(tens); whole <= 3 && math.Abs(tens-whole) < 0.03 {
		return whole
	}
	return 0
}

// NameColumns are those that the when of others asks for.
func NameColumns(m *decode.Mapping) (names []string) {
	for _, c := range m.Columns {
		names = slices.AppendSeq(names, maps.Keys(c.When))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsPivoted reports a path that has the values of several names.
func IsPivoted(m *decode.Mapping, from string) bool {
	return slices.ContainsFunc(m.Columns, func(c decode.Column) bool { return len(c.When) > 0 && c.From == from })
}

// TensAbove reports a number that is roughly ten, a hundred or a thousand times that of another device.
func TensAbove(large, small float64) bool {
	tens := math.Log10(large / small)
	return tens > 0.5 && tens < 3.5 && math.Abs(tens-math.Round(tens)) < 0.15*math.Round(tens)
}

// KeyNamesDevices reports keys that tell devices apart, and not only what they measure.
func KeyNamesDevices(s *model.Stream, e *model.Readings, keys []int) bool {
	return e.Varies(slices.DeleteFunc(slices.Clone(keys), func(k int) bool {
		return RankByName(s.Columns[k]) == model.RankKind || e.IsPosition[k] ||
			vocab.AreMeasured(s.Columns[k].Stats.Distinct)
	}))
}

// Jumps reports a temperature or a level that changes from one reading of a row to the next as none does.
func Jumps(s *model.Stream, e *model.Readings, keys []int) bool {
	at, least := slices.IndexFunc(s.Columns, func(c model.Column) bool {
		return c.Type == "DOUBLE" && vocab.Temperature.MatchString(c.Name)
	}), model.MinJump
	if at < 0 {
		at, least = slices.IndexFunc(s.Columns, func(c model.Column) bool {
			return c.Type == "DOUBLE" && vocab.SlowQuantity.MatchString(c.Name)
		}), 5*model.MinJump
	}
	if at < 0 {
		return false
	}
	mean, _ := e.Jump(&s.Columns[at], at, keys)
	return mean > least
}

// WithPath is the from of a column that reads one more field.
func WithPath(c decode.Column, path string) string {
	paths := PathsOf(c)
	at := slices.IndexFunc(paths, func(p string) bool { return IsWithin(path, p) }) // which would find the object around the value
	if at < 0 {
		at = len(paths)
	}
	return "first(" + strings.Join(slices.Insert(paths, at, path), ", ") + ")"
}

// PathsOf are those of a column that reads one field, or the first of several; nil if it reads something else.
func PathsOf(c decode.Column) []string {
	paths := []string{c.From}
	if list, ok := strings.CutPrefix(c.From, "first("); ok {
		paths = strings.Split(strings.TrimSuffix(list, ")"), ", ")
	}
	if slices.ContainsFunc(paths, func(p string) bool {
		return !vocab.MemberPath.MatchString(p) && !vocab.ByName.MatchString(p)
	}) {
		return nil
	}
	return paths
}

// IsCalledAs reports a field whose name begins as that of a column or of its field does. A value is named as what
// holds it.
func (m *NewField) IsCalledAs(name string, paths []string) bool {
	plain := func(name string) string { return strings.ReplaceAll(vocab.Snake(name), "_", "") }
	own, last := m.Names[len(m.Names)-1], paths[len(paths)-1]
	if len(m.Names) > 1 && vocab.GenericValue.MatchString(own) {
		own = m.Names[len(m.Names)-2]
	}
	return slices.ContainsFunc([]string{name, last[strings.LastIndexAny(last, ".[")+1:]}, func(name string) bool {
		x, y := plain(name), plain(own)
		return x == y ||
			vocab.Temperature.MatchString(vocab.Snake(name)) && vocab.Temperature.MatchString(vocab.Snake(own)) ||
			min(len(x), len(y)) > 2 && (strings.HasPrefix(x, y) || strings.HasPrefix(y, x))
	})
}

// GoesRound reports numbers that are far from the one before, and near the one two, three or four before.
func GoesRound(list []float64) bool {
	apart := func(n int) (least, most float64) {
		least = math.Inf(1)
		for i := n; i < len(list); i++ {
			d := math.Abs(list[i] - list[i-n])
			least, most = min(least, d), max(most, d)
		}
		return least, most
	}
	least, _ := apart(1)
	for n := 2; n <= 4 && len(list) >= 3*n; n++ {
		if _, most := apart(n); least > 4*most && least > model.MinJump*math.Abs(list[0]) && least > 0 {
			return true
		}
	}
	return false
}

// AlertName is that of a rule about one column.
func AlertName(s *model.Stream, c *model.Column, what string, taken map[string]int) string {
	alert := prose.Camel(vocab.Snake(s.Name)+"_"+vocab.Snake(c.Name)) + what
	if taken[alert]++; taken[alert] > 1 { // v1_1 and v11
		alert += fmt.Sprint(taken[alert])
	}
	return alert
}

func Branch(s *model.Stream) string {
	if len(s.Drafts) == 0 {
		return ""
	}
	return s.Drafts[0].Levels[0].Text
}

// Splits reports a key that some readings lack, while others of the same device have it and the same measurement.
func Splits(s *model.Stream, e *model.Readings, rest []int, c int) bool {
	by := e.GroupBy(rest)
	for i := range s.Columns {
		if m := &s.Columns[i]; m.InTopic || IsMetadata(m) || vocab.TimeNames.MatchString(m.Name) ||
			m.Type == "STRING" && !vocab.GenericValue.MatchString(m.Name) {
			continue
		}
		has := map[int]int{} // by device: 1 without the key, 2 with it
		for row, device := range by {
			if e.Codes[i][row] > 0 {
				if has[device] |= 1 << min(1, e.Codes[c][row]); has[device] == 3 {
					return true
				}
			}
		}
	}
	return false
}

// NamesNumber reports a column that may say what the one value of a reading is.
func NamesNumber(s *model.Stream, c int) bool {
	changes := func(o model.Column) bool {
		return !o.Key && vocab.GenericValue.MatchString(vocab.LastPart(o.Name)) && len(o.Stats.Distinct) > 1
	}
	return vocab.AreMeasured(s.Columns[c].Stats.Distinct) && !vocab.Direction.MatchString(s.Columns[c].Stats.First()) ||
		s.HasValue() && slices.ContainsFunc(s.Columns, changes)
}

// ReportsHealthy reports a column that has said so all the time.
func ReportsHealthy(s *model.Stream, c *model.Column) bool {
	switch said := c.Stats.First(); {
	case said == "false" || said == "0":
		return vocab.ErrorName.MatchString(c.Name) || vocab.FaultName.MatchString(c.Name) ||
			said == "false" && vocab.IllName.MatchString(c.Name) // a 0 may be a count
	case said == "true" || said == "1":
		return isHealthFlag(s, c)
	default:
		return c.Type == "STRING" && vocab.WellWord.MatchString(said) && !vocab.ModeName.MatchString(c.Name)
	}
}

// isHealthFlag reports a column that is true while all is well. On a topic of its own, online is the last will, and
// the alert for silence comes.
func isHealthFlag(s *model.Stream, c *model.Column) bool {
	return vocab.WellName.MatchString(c.Name) && !strings.Contains(c.Name, "packets") ||
		vocab.LinkName.MatchString(c.Name) && len(s.Drafts) == 1 && !s.HasBirths()
}

// PowerOn is what a DS18B20 says before it has measured, in °C.
const PowerOn = 85

// LeavesOut reports a number that is no reading.
func LeavesOut(c *model.Column, f float64) bool {
	return f != 0 && f == c.Stats.Sentinel ||
		slices.ContainsFunc(c.Sentinels, func(o model.Sentinel) bool { return o.Sure && o.Number == f })
}

func IsWithin(path, other string) bool {
	return path == other || strings.HasPrefix(path, other+".") || strings.HasPrefix(path, other+"[")
}

// MeasuresWhole reports an integer that is no count, no time, and not known to be in its unit.
func MeasuresWhole(s *model.Stream, c *model.Column) bool {
	name, last := QuantityName(s, c), vocab.LastPart(strings.TrimRight(c.Name, "0123456789_"))
	percent := c.Stats.Magnitude() <= 100 && slices.ContainsFunc(vocab.Percents, func(m vocab.PlausibleRange) bool {
		return m.Name.MatchString(name)
	})
	lasts := last == "time" && last != c.Name && c.Stats.Magnitude() < 1e4 && len(c.Stats.Distinct) > 1 // how long something takes
	only := vocab.StateName.MatchString(c.Name) && c.Stats.Magnitude() >= 10 &&
		(c.From == "$" && c.Name == "state" || len(s.Measurements()) == 1 && len(c.Stats.Distinct) > 2) // any value may be called so
	only = only || c.From == "$" && len(s.Drafts) == 1 && s.Drafts[0].Levels[len(s.Drafts[0].Levels)-1].Variable &&
		vocab.Direction.MatchString(last) // of the topics
	only = only || vocab.StateName.MatchString(c.Name) && c.Stats.Max > math.MaxUint16 // several values in its bits
	isCount := vocab.CountOrCode.MatchString(last) && !lasts && !vocab.HasMeasurement(name) && !only
	technical := vocab.ProgramTerm.MatchString(name) || model.FirstWord(name) == "num" || c.IsCarrier()
	explained := c.Key || c.Scaled || c.Split
	ofCounter := IsStop(s, c) || IsPassage(s, c)
	known := isCount || technical || percent || HasUnit(s, c) || explained || ofCounter || c.DisplayUnit != ""
	number := c.Type == "DOUBLE" || c.Type == "BIGINT" && c.From == "" && !vocab.CountWord.MatchString(c.Name) // 241i of line protocol
	integral := number && (c.Stats.Integers || PassesRegisters(s, c)) && c.Stats.Min <= c.Stats.Max &&
		c.Stats.Magnitude() > 1
	notTimeName := lasts || len(c.Name) < 3 && c.Stats.Magnitude() < 1e6 || !vocab.TimeNames.MatchString(c.Name)
	return integral && !c.InTopic && !known && notTimeName && !vocab.ScaleName.MatchString(c.Name) && !c.Stats.AreTimes()
}

// PassesRegisters reports a number that moves as 215.0, 216.0 and 218.0 do, while no other of its stream has a
// fraction either.
func PassesRegisters(s *model.Stream, c *model.Column) bool {
	return c.Stats.ZeroFraction && len(c.Stats.Distinct) > 2 &&
		!slices.ContainsFunc(s.Measurements(), func(o *model.Column) bool {
			return o.Stats.Min <= o.Stats.Max && !o.Stats.AreIntegral()
		})
}

// HasUnit reports a column beside which the message says a unit.
func HasUnit(s *model.Stream, c *model.Column) bool {
	return slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		return o.Stats.AreUnits() && vocab.UnitName.MatchString(o.Name) &&
			(strings.HasPrefix(o.Name, c.Name+"_") || vocab.GenericValue.MatchString(c.Name))
	})
}
