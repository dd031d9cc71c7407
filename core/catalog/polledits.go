package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/core/memory"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// Some edits of a polled table, such as a new key, do not fit its existing rows. Such an edit is committed together
// with the rows of a fresh poll. If that poll fails, the edit is planned on the old rows, and may then be refused.

// failedPoll records why an edited table keeps its old rows.
type failedPoll struct {
	table, source string
	cause         error
}

// pollEdited polls the tables whose edit needs new rows. It adds the tables whose poll has succeeded to the change, and
// returns files with their rows added.
func (c *Catalog) pollEdited(ctx context.Context, change *ddl.Change, files []Rows,
	claim *memory.Claim) (_ []Rows, failed []failedPoll) {
	if c.Poll == nil || !feature.At(c.Level()).Has(feature.PollNotes) || !mentionsSource(change) {
		return files, nil
	}

	trial := *change
	trial.FindsPolls = true
	p, err := c.propose(ctx, trial)
	if err != nil { // the real plan will report this error
		return files, nil
	}

	for _, name := range p.Polled {
		r := p.Next.Find(name)
		stored := c.keyedState(name)
		edited := &keyed.State{Definition: r.Definition, Name: r.Name, Schema: r.Schema, Notes: r.Notes, Len: 1}
		if stored != nil {
			edited.Len = stored.Len
		}

		rows, notes, err := c.Poll(ctx, edited, stored, claim)
		if err != nil {
			failed = append(failed, failedPoll{r.Name, r.Definition.Source, err})
			continue
		}

		change.Polled = append(change.Polled, ddl.PolledTable{Name: r.Name, Notes: notes})
		files = slices.DeleteFunc(slices.Clone(files), func(f Rows) bool { return strings.EqualFold(f.Table, name) })
		files = append(files, Rows{Table: r.Name, batch: rows, isPolled: true})
	}
	return files, failed
}

// keyedState returns the state of an editable or polled table, or nil for any other table.
func (c *Catalog) keyedState(name string) *keyed.State {
	for _, t := range c.State.KeyedTables() {
		if strings.EqualFold(t.Name, name) {
			return t
		}
	}
	return nil
}

// explainFailedPolls adds a warning to the step of each table whose poll has failed. If err is a mistake in the
// declarations, it also adds the failed polls to err.
func explainFailedPolls(failed []failedPoll, steps []ddl.Step, err error) error {
	for _, f := range failed {
		why := fmt.Sprintf("polling the source %s with the new declaration has failed: %v", f.source, f.cause)
		if _, isMistake := errors.AsType[*ddl.Mistake](err); isMistake {
			err = errors.Join(errcode.Errorf(errcode.Invalid, "%s needs new rows for this edit, but %s", f.table, why), err)
		}
		(&ddl.Plan{Steps: steps}).Warn(ddl.KindStatic, f.table, "it keeps its old rows until a poll succeeds, because "+why)
	}
	return err
}
