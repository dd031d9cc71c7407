package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
)

// maxValueCheck is how long a plan may read stored values. A column that it could not check in time counts as a loss.
const maxValueCheck = 10 * time.Second

const setAsideLoss = "the older rows, which results.db moves to another table"

// planColumns adds to the plan steps what becomes of the stored values of edited tables. b may be nil.
func (c *Catalog) planColumns(ctx context.Context, p *engine.Plan, b *backfill) {
	ctx, cancel := context.WithTimeout(ctx, maxValueCheck)
	defer cancel()

	for i := range p.Steps {
		step := &p.Steps[i]
		was := p.Was.Find(step.Name)
		is := p.Next.Find(step.Name)
		existsInBoth := step.Kind == ddl.KindStreaming && was != nil && is != nil
		edited := existsInBoth && was != is && was.Kind == is.Kind
		if !edited || b.replacesAll(step.Name) {
			continue
		}

		if c.setsAside(p, step.Name) {
			if !strings.Contains(step.Lost, setAsideLoss) && c.hasValues(ctx, was.Name, "1") {
				step.Lose(setAsideLoss)
			}
			continue
		}

		edits := is.Edits.After(p.Version)
		for _, from := range was.Schema.Fields {
			if j := ddl.Ordinal(is.Schema, edits.Successor(from.Name)); j >= 0 {
				c.planColumn(ctx, step, ddl.ColumnEdit{From: from, To: is.Schema.Fields[j]}, len(edits) > 0)
			} else if c.hasValues(ctx, was.Name, sql.QuoteName(from.Name)) {
				step.Lose("the stored values of " + from.Name)
			}
		}
	}
}

// replacesAll reports whether the backfill recomputes every row of a table. b may be nil.
func (b *backfill) replacesAll(table string) bool {
	return b != nil && slices.ContainsFunc(b.Actions, func(a recompute.Action) bool {
		return a.Name() == table && a.Since == 0 && !a.Imported && a.Kind != recompute.Refill
	})
}

// planColumn describes what a new name or type does to the stored values of one column. converts is set if the edit
// converts stored values.
func (c *Catalog) planColumn(ctx context.Context, step *ddl.Step, edit ddl.ColumnEdit, converts bool) {
	name, to := edit.From.Name, strings.ToUpper(edit.To.Type.String())
	if !strings.EqualFold(name, edit.To.Name) {
		step.Because(fmt.Sprintf("%s takes the stored values of %s", edit.To.Name, name))
	}
	if edit.Widens() {
		return
	}

	if !converts { // the cluster lacks feature.StoredResults, or the table is dropped and created again
		if c.hasValues(ctx, step.Name, sql.QuoteName(name)) {
			step.Lose("the stored values of " + name + ", which are not converted to " + to)
		}
		return
	}

	nulled := 0
	changed := 0
	query := "SELECT " + sql.QuoteName(name) + " FROM " + sql.QuoteName(step.Name)
	err := c.eachPart(ctx, query, func(rows *column.Batch) {
		n, m := edit.Losses(rows.Cols[0])
		nulled += n
		changed += m
	})

	switch {
	case err != nil:
		step.Lose(fmt.Sprintf("any stored values of %s that do not fit %s (not all could be checked)", name, to))
	case nulled > 0:
		step.Lose(fmt.Sprintf("the stored values of %s that do not convert to %s (%d)", name, to, nulled))
	case changed > 0:
		step.Lose(fmt.Sprintf("precision in the stored values of %s that change as %s (%d)", name, to, changed))
	default:
		step.Because(fmt.Sprintf("the stored values of %s are converted to %s", name, to))
	}
}

// hasValues reports whether an expression may be non-NULL in some row of a table. It returns true if it cannot check.
func (c *Catalog) hasValues(ctx context.Context, table, expression string) (found bool) {
	query := fmt.Sprintf("SELECT 1 FROM %s WHERE %s IS NOT NULL LIMIT 1", sql.QuoteName(table), expression)
	err := c.eachPart(ctx, query, func(rows *column.Batch) { found = found || rows.Len > 0 })
	return found || err != nil
}

// eachPart runs a query, and passes its rows to use in batches.
func (c *Catalog) eachPart(ctx context.Context, query string, use func(*column.Batch)) error {
	return c.State.Each(ctx, query, engine.QueryLimits{}, func(rows *column.Batch) error {
		use(rows)
		return nil
	})
}
