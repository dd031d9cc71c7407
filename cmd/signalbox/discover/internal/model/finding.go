package model

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/prose"
)

// Override is one correction by the user, written as a command-line flag.
type Override struct{ Flag, Value string }

// CheckName identifies a check. The check package documents each.
type CheckName string

// Finding is something that the user should verify. Only people read Message.
type Finding struct {
	Check   CheckName
	Stream  string // empty if it concerns a topic or the whole plan
	Column  string // empty if it concerns several
	Message string
	Fix     []Override // overrides to apply together; empty if no flag can fix it
}

// Report collects the findings of a stage.
type Report []Finding

func (o Override) String() string {
	return o.Flag + " " + prose.ShellWord(prose.Clean(o.Value, prose.MaxListLength))
}

// ColumnsOverride returns a --key or --pivot override for a stream.
func ColumnsOverride(flag, stream string, names []string) Override {
	return Override{flag, stream + "=" + cmp.Or(strings.Join(names, ","), NoColumns)}
}

// These are the names of the checks.
const (
	ValueLost        CheckName = "value-lost"
	DevicesShareRow  CheckName = "devices-share-row"
	KeyUnproven      CheckName = "key-unproven"
	DevicesInColumns CheckName = "devices-in-columns"
	TimeField        CheckName = "time-field"
	TimeZone         CheckName = "time-zone"
	TimeStalled      CheckName = "time-stalled"
	UndecodedBytes   CheckName = "undecoded-bytes"
	NumbersInText    CheckName = "numbers-in-text"
	NumberFormat     CheckName = "number-format"
	ScaleUnknown     CheckName = "scale"
	MixedUnits       CheckName = "mixed-units"
	NoValueMarker    CheckName = "no-value-marker"
	StaleValue       CheckName = "stale-value"
	UnnamedColumns   CheckName = "column-names"
	AlertCoverage    CheckName = "alert-coverage"
)

// placeholderColumn stands for a name that the user has to choose, so a Setting with it cannot be applied as it is.
const placeholderColumn = "NAME"

// Findingf formats a finding. Arguments that are overrides or settings also become its fix.
func Findingf(format string, args ...any) Finding {
	f := Finding{Message: fmt.Sprintf(format, args...)}
	for _, arg := range args {
		switch fix := arg.(type) {
		case Override:
			f.Fix = append(f.Fix, fix)
		case Setting:
			if fix.Column != placeholderColumn {
				f.Fix = append(f.Fix, fix.Override())
				f.Column = fix.Column
			}
		}
	}
	return f
}

// Note adds a finding, formatted as by Findingf.
func (r *Report) Note(check CheckName, stream, format string, args ...any) {
	f := Findingf(format, args...)
	f.Check = check
	f.Stream = stream
	r.Add(f)
}

// Add appends findings. It leaves out duplicates, because stages may run several times.
func (r *Report) Add(list ...Finding) {
	for _, f := range list {
		if !slices.ContainsFunc(*r, func(o Finding) bool { return o.Stream == f.Stream && o.Message == f.Message }) {
			*r = append(*r, f)
		}
	}
}

// NoColumns is the key of a stream that has one device.
const NoColumns = "-"
