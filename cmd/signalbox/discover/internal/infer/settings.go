package infer

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/alerts"
	"signalbox/cmd/signalbox/discover/internal/columns"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/render"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/internal/errcode"
)

// Some facts are only in a device's manual: a scale, a sentinel, the meaning of a byte. The user sets each once, with
// its mapping key, and all four files reflect it.

// columnSetters holds, for each key of a column setting, the function that writes its value into a column.
var columnSetters = map[string]func(c *decode.Column, value string) error{
	"name": func(c *decode.Column, v string) error {
		c.Name = v
		if !plainName.MatchString(v) || slices.Contains([]string{model.TimeColumn, "window", "readings"}, v) {
			return errors.New("invalid column name. A name has up to 60 lowercase letters, digits and _, begins with " +
				"a letter, and is not time, window or readings")
		}
		return nil
	},
	"from": func(c *decode.Column, v string) error { c.From = v; return nil },
	"type": func(c *decode.Column, v string) error {
		v = strings.ToUpper(v)
		if v != "BIGINT" && v != "DOUBLE" && v != c.Type {
			*c = decode.Column{Name: c.Name, From: c.From, Value: c.Value, When: c.When, Bits: c.Bits, Required: c.Required}
		}
		c.Type = v
		return nil
	},
	"unit":    func(*decode.Column, string) error { return nil }, // for the dashboard
	"time":    func(*decode.Column, string) error { return nil }, // see setValueTime
	"bits":    func(c *decode.Column, v string) error { c.Bits = v; return nil },
	"decimal": func(c *decode.Column, v string) error { c.Decimal = v; return nil },
	"else": func(c *decode.Column, v string) error {
		c.Else = v
		if v == model.NoColumns {
			c.Else = ""
		}
		return nil
	},
	"exponent": func(c *decode.Column, v string) error { c.Exponent = v; return nil },
	"plus":     func(c *decode.Column, v string) (err error) { c.Plus, err = parseNumber(v); return err },
	"divide": func(c *decode.Column, v string) (err error) {
		if c.Divide, err = parseNumber(v); err == nil && c.Divide == 0 {
			return errors.New("the divisor must not be 0. Use 1 for no scaling")
		}
		return err
	},
	"signed": func(c *decode.Column, v string) (err error) {
		if c.Signed, err = strconv.Atoi(v); err != nil {
			return errors.New("expected the register width: 8, 16 or 32, or 0 for unsigned")
		}
		return nil
	},
	"no_value": func(c *decode.Column, v string) error {
		if v == model.NoColumns {
			c.NoValue = nil
			return nil
		}
		// Reject a value such as 19,5, which could be a decimal or two numbers.
		if _, err := parseNumber(v); err != nil && strings.Contains(v, ",") && strings.Trim(v, "0123456789+-,. ") == "" {
			return err
		}
		c.NoValue = append(slices.Clone(c.NoValue), v)
		return nil
	},
}

// timeFields maps the keys of time settings to their fields.
func timeFields(t *decode.Time) map[string]*string {
	return map[string]*string{"from": &t.From, "plus": &t.Plus, "every": &t.Every, "format": &t.Format, "unit": &t.Unit,
		"zone": &t.Zone, "clock": &t.Clock}
}

var (
	settingForm = vocab.Compile(`(?s)^([^.=]+)\.([^.=]+)\.(\w+) *= *(.+)$`)
	plainName   = vocab.Compile(`^[\p{Ll}\p{Lo}][\p{Ll}\p{Lo}\d_]{0,59}$`)
)

func parseNumber(text string) (float64, error) {
	f, ok := decode.Number(text)
	if !ok {
		return 0, fmt.Errorf("`%s` is not a number such as -40 or 0.5", prose.Clean(text, 30))
	}
	return f, nil
}

// ParseSetting parses STREAM.COLUMN.KEY=VALUE, which may be quoted as in a finding. It validates whatever does not
// depend on the messages.
func ParseSetting(text string) (model.Setting, error) {
	m := settingForm.FindStringSubmatch(unquoted(text))
	if m == nil {
		return model.Setting{},
			errcode.Errorf(errcode.Invalid, "--set %s: write STREAM.COLUMN.KEY=VALUE, such as shop.temperature.divide=10",
				prose.Clean(text, 80))
	}

	s := model.Setting{Stream: m[1], Column: m[2], Key: m[3], Value: unquoted(m[4])}
	keys := slices.Sorted(maps.Keys(columnSetters))
	if s.Column == model.TimeColumn {
		keys = append(slices.Sorted(maps.Keys(timeFields(&decode.Time{}))), model.SilenceKey)
	}

	switch {
	case !slices.Contains(keys, s.Key):
		return s, s.Refused(fmt.Errorf("unknown key `%s`. The keys are: %s", s.Key, strings.Join(keys, ", ")))
	case s.IsSilence():
		_, err := parseSilence(s.Value)
		return s, s.Refused(err)
	case s.Column == model.TimeColumn:
		return s, nil
	}
	return s, s.Refused(columnSetters[s.Key](&decode.Column{}, s.Value))
}

// unquoted removes shell quotes.
func unquoted(text string) string {
	text = strings.TrimSpace(text)
	if n := len(text); n > 2 && text[0] == text[n-1] && strings.Contains(`'"`, text[:1]) {
		return strings.ReplaceAll(text[1:n-1], `'\''`, "'")
	}
	return text
}

// splitSettings separates settings by when they apply. Most apply last, to the columns that the user saw, and change
// nothing else. Those that create a column named by --key or --pivot apply first.
func splitSettings(list []model.Setting, named ...map[string][]string) (first, last []model.Setting) {
	needed := map[string][]string{}
	for _, columns := range named {
		for stream, names := range columns {
			needed[stream] = append(needed[stream], names...)
		}
	}

	for _, s := range slices.Backward(list) {
		switch {
		case s.Key == "name" && slices.Contains(needed[s.Stream], s.Value):
			needed[s.Stream] = append(needed[s.Stream], s.Column)
		case s.Key == "from" && slices.Contains(needed[s.Stream], s.Column):
			if m := columnPath.FindStringSubmatch(s.Value); m != nil {
				needed[s.Stream] = append(needed[s.Stream], m[2])
			}
		default:
			last = slices.Insert(last, 0, s)
			continue
		}
		first = slices.Insert(first, 0, s)
	}
	return first, last
}

// applyLateSettings applies settings to mappings that have already settled. The affected streams keep their keys.
func (plan *Plan) applyLateSettings(pass *Pass, list []model.Setting, messages []recording.Message,
	now time.Time) (*model.Trial, error) {
	userKeys := pass.Keys
	// Afterwards, the keys that the user did not choose must count as guesses again.
	defer func() { pass.Keys = userKeys }()
	pass.Keys = maps.Clone(userKeys)
	for _, s := range plan.Streams {
		if slices.ContainsFunc(list, func(o model.Setting) bool { return o.Stream == s.Name }) {
			pass.Keys[s.Name] = s.Keys()
		}
	}

	if err := plan.applySettings(pass, list); err != nil {
		return nil, err
	}

	t, err := plan.Settle(pass, messages, now)
	if err == nil {
		plan.noteUnseenSentinels(pass, t.Faults)
	}
	return t, err
}

// noteUnseenSentinels reports sentinels that never occurred. The user may have given scaled values, not raw ones.
func (plan *Plan) noteUnseenSentinels(pass *Pass, faults []decode.Fault) {
	for _, s := range plan.Streams {
		for _, c := range s.Columns {
			if c.NoValue != nil && !slices.ContainsFunc(faults, func(o decode.Fault) bool {
				return o.Stream == s.Name && o.Column == c.Name && o.Reason == decode.NoValue
			}) {
				pass.Note(model.NoValueMarker, s.Name,
					"stream `%s`: your no_value setting for column `%s` has excluded "+
						"nothing yet, because no message had the value %s. That is fine if the code is rare. "+
						"Otherwise check that you gave the number as the device sends it, before any scaling", s.Name,
					c.Name,
					prose.Join(c.NoValue, render.NumberOrQuoted))
			}
		}
	}
}

// applySettings writes Settings into the mappings.
func (plan *Plan) applySettings(pass *Pass, list []model.Setting) error {
	for i, s := range list {
		drafts := slices.DeleteFunc(slices.Clone(plan.Drafts),
			func(t *model.Draft) bool { return t.Stream != s.Stream })
		var err error
		switch {
		case len(drafts) == 0:
			err = plan.noMappingError(s.Stream)
		case s.Column == model.TimeColumn:
			if appliesTimeAt(list, i) {
				err = pass.setTime(drafts)
			}
		default:
			err = pass.setColumn(drafts, s)
		}
		if err != nil {
			return s.Refused(err)
		}
	}
	return nil
}

// noMappingError explains why a stream has no mapping.
func (plan *Plan) noMappingError(stream string) error {
	var names []string
	for _, t := range plan.Drafts {
		if columns.Tags(t)[stream] != nil {
			return errors.New("line protocol defines its own columns and timestamp. Convert values in pipeline.sql " +
				"instead")
		}
		if t.Stream != "" && !slices.Contains(names, t.Stream) {
			names = append(names, t.Stream)
		}
	}
	return fmt.Errorf("there is no stream `%s`. The streams are: %s",
		prose.Clean(stream, maxNameLength), prose.Clean(strings.Join(names, ", "), prose.MaxListLength))
}

// Took reports whether a setting is for one of the plan's streams.
func (plan *Plan) Took(s model.Setting) bool {
	return slices.ContainsFunc(plan.Drafts, func(t *model.Draft) bool { return t.Stream == s.Stream })
}

// maxSilence is the longest silence timeout. It is below the 30 days after which a device leaves the table of latest
// values.
const maxSilence = 28 * 24 * time.Hour

func parseSilence(text string) (time.Duration, error) {
	if text == model.NoColumns {
		return alerts.AnySilence, nil
	}
	d, err := time.ParseDuration(text)
	inRange := d >= time.Minute && d <= maxSilence
	if err != nil || !inRange || d%time.Minute != 0 {
		return 0, errors.New("invalid no-data timeout. Write whole minutes or hours from 1m to " +
			prose.ShortDuration(maxSilence) +
			", such as 30m or 48h, or - to disable the alert")
	}
	return d, nil
}
