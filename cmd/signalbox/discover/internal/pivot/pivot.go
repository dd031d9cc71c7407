// Package pivot is the stage that turns name and value pairs into a column per measurement.
package pivot

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/internal/errcode"
)

// Input is what the stage needs besides a stream and its readings.
type Input struct {
	Pivots, Keys map[string][]string // the user's --pivot and --key columns, by stream
	SqlRoom      int                 // the bytes left in pipeline.sql
	Decode       decodeFunc
}

// Result replaces the drafts of a stream.
type Result struct {
	Drafts   []*model.Draft // in the order of the stream's drafts; nil if it is not pivoted
	SqlBytes int            // the bytes that the new columns add to pipeline.sql
	model.Report
}

type pivoter struct {
	Input
	model.Report
}

// Apply gives each measurement its own column, if the readings are pairs of a name and a value.
func Apply(s *model.Stream, t *model.Trial, in Input) (Result, error) {
	s = s.Clone()
	s.Drafts = slices.Clone(s.Drafts)
	for i, draft := range s.Drafts {
		s.Drafts[i] = draft.Clone()
	}
	a := &pivoter{Input: in}
	if done, err := a.pivotStream(s, t); !done {
		return Result{Report: a.Report}, err
	}
	return Result{s.Drafts, in.SqlRoom - a.SqlRoom, a.Report}, nil
}

// pivotStream pivots by the columns from --pivot, or else by detected ones, and reports whether it did.
func (a *pivoter) pivotStream(s *model.Stream, t *model.Trial) (bool, error) {
	names, explicit := a.Pivots[s.Name]
	key, keyFixed := a.Keys[s.Name]
	refuse := func(why string) (bool, error) {
		return false, errcode.Errorf(errcode.Invalid, "--pivot %s=%s: %s", s.Name, strings.Join(names, ","), why)
	}

	var by, redundant []int
	for i, c := range s.Columns {
		switch {
		case !slices.Contains(names, c.Name):
		case !traits.MayPivot(s):
			return refuse("--pivot does not apply to line protocol or Sparkplug B, whose messages already name each " +
				"value")
		case slices.Contains(key, c.Name):
			return refuse(prose.Name(c.Name) + " is in both --key and --pivot: remove it from one")
		case c.Type != "STRING" && !c.Stats.Integers:
			return refuse("--pivot needs the column with the measurement names, but " + prose.Name(c.Name) +
				" holds the values. Choose from: " +
				traits.Choices(s))
		default:
			by = append(by, i)
		}
	}

	if !explicit && traits.MayPivot(s) {
		by, redundant = measurandColumns(s, s.Readings(t.Batches), keyFixed)
	}
	if len(by) == 0 {
		return false, nil
	}

	// The names replace the list index as the identifier.
	if explicit && !keyFixed && !slices.ContainsFunc(by, func(k int) bool { return s.Columns[k].Key }) {
		redundant = slices.DeleteFunc(s.KeyIndexes(), func(k int) bool { return s.Columns[k].From != "index(@)" })
	}

	done, err := a.pivot(s, by, redundant, explicit)
	switch {
	case done || err != nil:
		return done, err
	case explicit && len(s.GroupByName(s.Readings(t.Batches), by)) == 0:
		return refuse("this column is empty in every message. Choose the column that holds the measurement names, " +
			"such as temp or humidity")
	case explicit:
		return refuse(fmt.Sprintf("the values of this column cannot become columns. A stream has room for at most "+
			"%d, and each needs a measured value. Choose another column, or select fewer topics with --topic",
			vocab.MaxColumns))
	}

	a.Note(model.UnnamedColumns, s.Name, "there are too many measurements for a column each, so some are stored with "+
		"one row per measurement name. To get a column for each, run discover on fewer topics with --topic")
	return false, nil
}
