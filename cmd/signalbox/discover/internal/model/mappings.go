package model

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
)

// Addition links a draft to the existing mapping that it extends.
type Addition struct {
	Base  *decode.Mapping             // nil if the draft extends no mapping
	Known bool                        // the draft's devices also fill the existing stream
	Has   map[*recording.Message]bool // the messages that have the draft's fields
}

// LevelsOf parses the topic pattern of a mapping.
func LevelsOf(topic string) (out []Level) {
	for part := range strings.SplitSeq(topic, "/") {
		switch {
		case part == "#" || part == "+":
			out = append(out, Level{Variable: true, Rest: part == "#"})
		case strings.HasPrefix(part, "{") && strings.HasSuffix(part, "}"):
			out = append(out, Level{Variable: true, Name: part[1 : len(part)-1]})
		default:
			out = append(out, Level{Text: part})
		}
	}
	return out
}

// DeclaredStreams returns the streams of some files, by their lowercase names.
func DeclaredStreams(files []ddl.File) map[string]*sql.CreateStream {
	out := map[string]*sql.CreateStream{}
	for _, f := range files {
		if !IsSQL(f) {
			continue
		}
		list, _ := sql.ParseScript(f.Text) // apply reports syntax errors
		for _, statement := range list {
			if s, ok := statement.(*sql.CreateStream); ok {
				out[strings.ToLower(s.Name)] = s
			}
		}
	}
	return out
}

func IsSQL(f ddl.File) bool { return strings.EqualFold(filepath.Ext(f.Name), ".sql") }

// StreamKeys returns the key columns of the declared streams.
func StreamKeys(files []ddl.File) map[string][]string {
	streams := DeclaredStreams(files)
	out := map[string][]string{}
	for name, s := range streams {
		if i := slices.IndexFunc(s.Options, func(o sql.Option) bool { return o.Key == "key" }); i >= 0 {
			out[name] = KeyColumns(s.Options[i].Value)
		}
	}
	return out
}

// inheritSettings copies the message settings of the existing mapping to m.
func (a *Addition) inheritSettings(m *decode.Mapping) {
	if old := a.Base; old != nil {
		m.Format = old.Format
		m.Separator = old.Separator
		m.Encoding = old.Encoding
		m.Values = old.Values
		m.Schema = old.Schema
		m.Message = old.Message
		m.Fallback = old.Fallback
		m.Retained = cmp.Or(old.Retained, m.Retained)

		m.MaxBytes = old.MaxBytes
		if m.MaxBytes == defaultMaxBytes { // defaults are not written
			m.MaxBytes = 0
		}

		m.Time.Clock = strings.TrimPrefix(m.Time.Clock, "right")
		m.Time.Else = strings.TrimPrefix(m.Time.Else, "received")
		defaultTime := "$.time"
		if slices.Contains([]string{"csv", "pairs", "text", "bytes"}, m.Format) {
			defaultTime = "received"
		}
		m.Time.From = cmp.Or(m.Time.From, defaultTime)
	}
}

// KeyColumns parses a list of key columns, such as site,meter.
func KeyColumns(text string) []string {
	return slices.DeleteFunc(strings.FieldsFunc(text, func(r rune) bool {
		return r == ',' || r == ' '
	}), func(name string) bool { return name == NoColumns })
}
