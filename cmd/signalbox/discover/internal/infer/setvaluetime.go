package infer

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/pivot"
	"signalbox/cmd/signalbox/discover/internal/traits"
)

// One value may be older than its message: a power meter repeats a gas meter's reading from an hour ago, even if that
// meter is dead. The user can set the timestamp field of such a value.

// setValueTime applies a COLUMN.time setting, by adding a column for the timestamp of that value. drafts are all drafts
// of the stream, and having are those with the column.
func (pass *Pass) setValueTime(drafts, having []*model.Draft, s model.Setting) error {
	value := columnNamed(having[0], s.Column)
	if value.Key || (&model.Stream{Drafts: drafts}).SendsChanges() {
		return errors.New("key columns and Sparkplug B metrics cannot have their own timestamp")
	}

	clock := model.ValueClock{Column: value.Name + "_measured"}
	for _, name := range []string{clock.Column, value.Name + traits.OwnTime} {
		if slices.ContainsFunc(drafts, func(t *model.Draft) bool { return t.HasColumn(name) }) {
			return fmt.Errorf("the column `%s` already exists. Rename it first: %s",
				name, model.Setting{Stream: s.Stream, Column: name, Key: "name", Value: value.Name + "_sent"})
		}
	}

	list, err := pass.resolvePath(drafts, s.Value, value.When)
	if err != nil {
		return err
	}
	for _, p := range list {
		row := p.Time.From
		isRowTime := strings.Contains(row, p.from) || strings.Contains(row, ".*")
		if !traits.OnlyTime(p.Draft) && isRowTime && !pass.Settings.Says(s.Stream, model.TimeColumn, "from") {
			return fmt.Errorf("%s is already the timestamp of the whole message. Choose another one for the message "+
				"too, for example: %s", row,
				model.Setting{Stream: s.Stream, Column: model.TimeColumn, Key: "from", Value: "received"})
		}

		c := model.Column{Name: clock.Column, From: p.from, When: value.When, Type: "TIMESTAMP",
			Stats: p.stats, Split: true}
		if p.column != nil {
			c.When = p.column.When
		}
		if _, err := pass.rawValues(p.Draft, c.Column); err != nil {
			return err
		}
		p.Columns = append(p.Columns, c)

		oldest, err := pass.maxAge(p.Draft, c.Name)
		if err != nil {
			return err
		}
		clock.Oldest = max(clock.Oldest, oldest)
	}

	for _, t := range having {
		columnNamed(t, s.Column).Clock = clock
	}
	return nil
}

// maxAge returns the greatest age on receipt of the timestamps in a column.
func (pass *Pass) maxAge(t *model.Draft, column string) (oldest time.Duration, err error) {
	tried, err := pass.Decode(t.Mapping(), pivot.Messages(t))
	if err != nil {
		return 0, err
	}

	for i, b := range tried.Batches {
		for row := range b.Len {
			if d := b.Cols[b.Schema.Ordinal(column)].Datum(row); !d.Null {
				oldest = max(oldest, tried.At[i].Sub(time.Unix(0, d.I)))
			}
		}
	}
	return oldest, nil
}
