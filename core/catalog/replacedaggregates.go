package catalog

import (
	"slices"
	"strings"

	"signalbox/engine"
	"signalbox/engine/ddl"
)

// describeReplacements explains what becomes of the totals of tables in which an edit replaces or adds an aggregate
// function. See engine.Replacement. b is nil without a backfill, and fromNow is set for --from now.
func describeReplacements(p *engine.Plan, b *backfill, fromNow bool) {
	for _, x := range p.Replacements() {
		if p.Next.Newest(p.Next.Find(x.Table).Reads) == 0 {
			continue
		}

		step := p.Step(ddl.KindStreaming, x.Table)
		recomputed := b != nil && slices.Contains(b.Refills, x.Table)
		if recomputed {
			step.Effect = ddl.KeepsState
			step.Because(openGroups(x) + " are recomputed from history")
		}
		if x.Windowed && len(x.Columns) > 0 {
			step.Because("ended windows keep their stored " + strings.Join(x.Columns, ", "))
		}

		if !recomputed && !fromNow {
			p.Warn(ddl.KindStreaming, x.Table, restartWarning(x))
		}
		if x.ClosesEnded && p.Next.Find(x.Table).Options.AllowedLateness > 0 {
			p.Warn(ddl.KindStreaming, x.Table, "late readings no longer revise the windows that have ended, because "+
				"the edit also changes which groups have a row; --from recomputes these windows instead")
		}
	}
}

// openGroups names, for a message, the groups that a replaced aggregate affects.
func openGroups(x engine.Replacement) string {
	if x.Windowed {
		return "the windows that have not ended"
	}
	return "its current groups"
}

// restartWarning is the warning for a new aggregate that is not recomputed, and so starts empty.
func restartWarning(x engine.Replacement) string {
	if x.OnlyAdds {
		return "the new aggregate will count only new readings in " + openGroups(x) + ", because history does not cover them"
	}

	what := "the new aggregate"
	if len(x.Columns) > 0 {
		what = strings.Join(x.Columns, ", ")
	}

	if x.Inseparable {
		return what + " will restart in each existing row at its next reading, because no watermark tells which " +
			"periods have ended; --from recomputes the rows"
	}
	return what + " will restart in " + openGroups(x) + " and count only new readings, because history does not " +
		"cover them; to keep the current values, add the aggregate as another column instead"
}
