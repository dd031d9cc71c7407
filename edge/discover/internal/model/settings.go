package model

import (
	"errors"
	"slices"

	"signalbox/engine/errcode"
)

// Setting is such a fact: shop.temperature.divide=10.
type Setting struct{ Stream, Column, Key, Value string }

// SettingList holds the --set flags in their order.
type SettingList []Setting

// Advice is a remedy that no flag can apply.
type Advice string

func (s Setting) String() string { return s.Override().String() }

// TimeColumn is the one that each stream has.
const TimeColumn = "time"

// Refused says which Setting an error is of.
func (s Setting) Refused(why error) error {
	if why == nil {
		return nil
	}
	return errcode.Errorf(errcode.Invalid, "%s: %w", s, why)
}

// Says reports a Setting of a key for a column; or for any of a stream, if column is "".
func (l SettingList) Says(stream, column, key string) bool {
	return slices.ContainsFunc(l, func(s Setting) bool {
		return s.Stream == stream && s.Key == key && (column == "" || s.Column == column)
	})
}

func (a Advice) String() string { return string(a) }

func (s Setting) Override() Override {
	return Override{"--set", s.Stream + "." + s.Column + "." + s.Key + "=" + s.Value}
}

// SilenceKey is that of a Setting for it: shop.time.silence=12h.
const SilenceKey = "silence"

func (s Setting) IsSilence() bool { return s.Column == TimeColumn && s.Key == SilenceKey }

// RefuseFor says where the time of an old stream stands, if the Setting is one for that.
func (s Setting) RefuseFor(old []string) error {
	if s.IsSilence() && slices.Contains(old, s.Stream) {
		return s.Refused(errors.New("--add leaves old streams as they are. Change absent_for in the rule of this " +
			"one: in rules.yaml, or in the file of rules that --add wrote"))
	}
	return nil
}
