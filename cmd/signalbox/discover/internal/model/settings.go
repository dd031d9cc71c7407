package model

import (
	"errors"
	"slices"

	"signalbox/internal/errcode"
)

// Setting is one --set flag, such as shop.temperature.divide=10.
type Setting struct{ Stream, Column, Key, Value string }

// SettingList holds the --set flags in their order.
type SettingList []Setting

// Advice is a remedy that no flag can apply.
type Advice string

func (s Setting) String() string { return s.Override().String() }

// TimeColumn is the event time column of every stream.
const TimeColumn = "time"

// Refused prefixes an error with the setting that caused it.
func (s Setting) Refused(cause error) error {
	if cause == nil {
		return nil
	}
	return errcode.Errorf(errcode.Invalid, "%s: %w", s, cause)
}

// Says reports whether a key is set for a column, or for any column of the stream if column is "".
func (l SettingList) Says(stream, column, key string) bool {
	return slices.ContainsFunc(l, func(s Setting) bool {
		matchesColumn := column == "" || s.Column == column
		return s.Stream == stream && s.Key == key && matchesColumn
	})
}

func (a Advice) String() string { return string(a) }

func (s Setting) Override() Override {
	return Override{"--set", s.Stream + "." + s.Column + "." + s.Key + "=" + s.Value}
}

// SilenceKey is the setting for the timeout of the silence alert, as in shop.time.silence=12h.
const SilenceKey = "silence"

func (s Setting) IsSilence() bool { return s.Column == TimeColumn && s.Key == SilenceKey }

// RefuseFor rejects a silence setting for an existing stream, and explains where to change it.
func (s Setting) RefuseFor(existing []string) error {
	if s.IsSilence() && slices.Contains(existing, s.Stream) {
		return s.Refused(errors.New("--add does not change existing streams. To change the no-data timeout, edit " +
			"absent_for in this stream's rule, in rules.yaml or in the rule file that --add wrote"))
	}
	return nil
}
