package discover

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/errcode"
)

// Some facts stand only in the manual of a device: a scale, a number for no value, the meaning of a byte. A person says each once, with
// the key that a mapping has for it, and all four files follow.

// Setting is such a fact: shop.temperature.divide=10.
type Setting struct{ stream, column, key, value string }

func (s Setting) String() string { return s.override().String() }

// timeColumn is the one that each stream has.
const timeColumn = "time"

// columnKeys write the value of a Setting into a column.
var columnKeys = map[string]func(c *decode.Column, value string) error{
	"name": func(c *decode.Column, v string) error {
		if c.Name = v; !plainName.MatchString(v) || slices.Contains([]string{timeColumn, "window", "readings"}, v) {
			return errors.New("a name has up to 60 small letters, digits and _, begins with a letter, and is not time, window or readings")
		}
		return nil
	},
	"from": func(c *decode.Column, v string) error { c.From = v; return nil },
	"type": func(c *decode.Column, v string) error {
		if v = strings.ToUpper(v); v != "BIGINT" && v != "DOUBLE" && v != c.Type {
			*c = decode.Column{Name: c.Name, From: c.From, Value: c.Value, When: c.When, Bits: c.Bits, Required: c.Required}
		}
		c.Type = v
		return nil
	},
	"unit":     func(*decode.Column, string) error { return nil }, // that of the page
	"time":     func(*decode.Column, string) error { return nil }, // which gets a column of its own
	"bits":     func(c *decode.Column, v string) error { c.Bits = v; return nil },
	"decimal":  func(c *decode.Column, v string) error { c.Decimal = v; return nil },
	"else":     func(c *decode.Column, v string) error { c.Else = map[bool]string{false: v}[v == noColumns]; return nil },
	"exponent": func(c *decode.Column, v string) error { c.Exponent = v; return nil },
	"plus":     func(c *decode.Column, v string) (err error) { c.Plus, err = numberOf(v); return err },
	"divide": func(c *decode.Column, v string) (err error) {
		if c.Divide, err = numberOf(v); err == nil && c.Divide == 0 {
			return errors.New("write a number that is not 0. With 1 the numbers stay as they are sent")
		}
		return err
	},
	"signed": func(c *decode.Column, v string) (err error) {
		if c.Signed, err = strconv.Atoi(v); err != nil {
			return errors.New("write the bits of the register: 8, 16 or 32. With 0 the numbers stay as they are sent")
		}
		return nil
	},
	"no_value": func(c *decode.Column, v string) error {
		if v == noColumns {
			c.NoValue = nil
			return nil
		}
		if _, err := numberOf(v); err != nil && strings.Contains(v, ",") && strings.Trim(v, "0123456789+-,. ") == "" { // 19,5, or two numbers
			return err
		}
		c.NoValue = append(slices.Clone(c.NoValue), v)
		return nil
	},
}

// timeKeys are the places in a time that a Setting writes.
func timeKeys(t *decode.Time) map[string]*string {
	return map[string]*string{"from": &t.From, "plus": &t.Plus, "every": &t.Every, "format": &t.Format, "unit": &t.Unit, "zone": &t.Zone, "clock": &t.Clock}
}

var (
	settingForm = lazy(`(?s)^([^.=]+)\.([^.=]+)\.(\w+) *= *(.+)$`)

	plainName = lazy(`^[\p{Ll}\p{Lo}][\p{Ll}\p{Lo}\d_]{0,59}$`)
)

func numberOf(text string) (float64, error) {
	f, ok := decode.Number(text)
	if !ok {
		return 0, fmt.Errorf("%s is no number. Write one as -40 or 0.5", clean(text, 30))
	}
	return f, nil
}

// ParseSetting reads STREAM.COLUMN.KEY=VALUE, also as it is copied from a remark. It refuses what is wrong whatever the messages are.
func ParseSetting(text string) (Setting, error) {
	m := settingForm.FindStringSubmatch(unquoted(text))
	if m == nil {
		return Setting{}, errcode.Errorf(errcode.Invalid, "--set %s: write STREAM.COLUMN.KEY=VALUE, such as shop.temperature.divide=10", clean(text, 80))
	}
	s, keys := Setting{m[1], m[2], m[3], unquoted(m[4])}, slices.Sorted(maps.Keys(columnKeys))
	if s.column == timeColumn {
		keys = append(slices.Sorted(maps.Keys(timeKeys(&decode.Time{}))), silenceKey)
	}
	switch {
	case !slices.Contains(keys, s.key):
		return s, s.refused(fmt.Errorf("there is no key %s. There are %s", s.key, strings.Join(keys, ", ")))
	case s.isSilence():
		_, err := silenceOf(s.value)
		return s, s.refused(err)
	case s.column == timeColumn:
		return s, nil
	}
	return s, s.refused(columnKeys[s.key](&decode.Column{}, s.value))
}

// unquoted is a word as a shell passes it on.
func unquoted(text string) string {
	text = strings.TrimSpace(text)
	if n := len(text); n > 2 && text[0] == text[n-1] && strings.Contains(`'"`, text[:1]) {
		return strings.ReplaceAll(text[1:n-1], `'\''`, "'")
	}
	return text
}

// refused says which Setting an error is of.
func (s Setting) refused(why error) error {
	if why == nil {
		return nil
	}
	return errcode.Errorf(errcode.Invalid, "%s: %w", s, why)
}

// settingList holds the --set flags in their order.
type settingList []Setting

// says reports a Setting of a key for a column; or for any of a stream, if column is "".
func (l settingList) says(stream, column, key string) bool {
	return slices.ContainsFunc(l, func(s Setting) bool {
		return s.stream == stream && s.key == key && (column == "" || s.column == column)
	})
}

// partSettings parts them by when they count. Most come last, so that they meet the columns that a person has seen, and change
// nothing else. Those that make a column which is named for a stream, as by --key, come first.
func partSettings(list []Setting, named ...map[string][]string) (first, last []Setting) {
	needed := map[string][]string{}
	for _, columns := range named {
		for stream, names := range columns {
			needed[stream] = append(needed[stream], names...)
		}
	}
	for _, s := range slices.Backward(list) {
		switch {
		case s.key == "name" && slices.Contains(needed[s.stream], s.value):
			needed[s.stream] = append(needed[s.stream], s.column)
		case s.key == "from" && slices.Contains(needed[s.stream], s.column):
			if m := ofColumn.FindStringSubmatch(s.value); m != nil {
				needed[s.stream] = append(needed[s.stream], m[2])
			}
		default:
			last = slices.Insert(last, 0, s)
			continue
		}
		first = slices.Insert(first, 0, s)
	}
	return first, last
}

// setLast writes Settings into mappings that are settled. Their streams keep their keys.
func (f *Findings) setLast(a *analysis, list []Setting, messages []recording.Message, now time.Time) (*trial, error) {
	said := a.keys
	defer func() { a.keys = said }() // the others stay guesses
	a.keys = maps.Clone(said)
	for _, s := range f.streams {
		if slices.ContainsFunc(list, func(o Setting) bool { return o.stream == s.name }) {
			a.keys[s.name] = s.keys()
		}
	}
	if err := f.set(a, list); err != nil {
		return nil, err
	}
	t, err := f.settle(a, messages, now)
	if err == nil {
		f.noteUnheard(a, t.faults)
	}
	return t, err
}

// noteUnheard names columns whose numbers for no value did not come. A person may have said them as the table shows them.
func (f *Findings) noteUnheard(a *analysis, faults []decode.Fault) {
	for _, s := range f.streams {
		for _, c := range s.columns {
			if c.NoValue != nil && !slices.ContainsFunc(faults, func(o decode.Fault) bool {
				return o.Stream == s.name && o.Column == c.Name && o.Reason == decode.NoValue
			}) {
				a.note(NoValueMarker, s.name, "%s.%s: no message had %s so far. no_value has the values as they are sent, before signed, divide and plus", s.name, c.Name, joined(c.NoValue, numberOrQuoted))
			}
		}
	}
}

// set writes Settings into the mappings.
func (f *Findings) set(a *analysis, list []Setting) error {
	for i, s := range list {
		tables := slices.DeleteFunc(slices.Clone(f.tables), func(t *table) bool { return t.stream != s.stream })
		var err error
		switch {
		case len(tables) == 0:
			err = f.noMapping(s.stream)
		case s.column == timeColumn:
			if settlesTime(list, i) {
				err = a.setTime(tables)
			}
		default:
			err = a.setColumn(tables, s)
		}
		if err != nil {
			return s.refused(err)
		}
	}
	return nil
}

// noMapping says why no mapping has the name of a stream.
func (f *Findings) noMapping(stream string) error {
	var names []string
	for _, t := range f.tables {
		if t.tags()[stream] != nil {
			return errors.New("line protocol names its columns and its time itself. Calculate in pipeline.sql")
		}
		if t.stream != "" && !slices.Contains(names, t.stream) {
			names = append(names, t.stream)
		}
	}
	return fmt.Errorf("there is no stream %s. There are %s", clean(stream, 60), clean(strings.Join(names, ", "), maxNamed))
}

// Took reports a Setting for one of its streams.
func (f *Findings) Took(s Setting) bool {
	return slices.ContainsFunc(f.tables, func(t *table) bool { return t.stream == s.stream })
}

// answer is the Setting that fixes a finding, or advice where the mapping cannot express it, as in line protocol.
func (s *stream) answer(column, key, value string) fmt.Stringer {
	if s.tables[0].stream == "" || s.sendsChanges() && key == "no_value" && value != noColumns {
		return advice("change that in pipeline.sql")
	}
	return Setting{s.name, column, key, value}
}

// advice is a remedy that no flag can apply.
type advice string

func (a advice) String() string { return string(a) }
