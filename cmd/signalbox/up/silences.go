package up

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/internal/lists"
)

// followSilences copies the silences of a device's old name to its new name, because a freezer under repair is still
// under repair. It runs once for each rename, so a later silence of the old name applies only to that name.
func (w *watcher) followSilences(ctx context.Context, x rename) error {
	all := w.node.Silences()
	for _, s := range all {
		at := slices.IndexFunc(s.Match, func(m alert.Matcher) bool {
			return strings.EqualFold(m.Name, x.Column) && m.Op == "=" && m.Value == x.From
		})
		if at < 0 {
			continue
		}

		match := slices.Clone(s.Match)
		match[at].Value = x.To
		covers := func(o alert.Silence) bool {
			startsInTime := !o.Scheduled || o.Since <= s.Since
			return startsInTime && o.Until >= s.Until && o.Match.String() == match.String()
		}

		if !slices.ContainsFunc(all, covers) {
			conditions := lists.Map(match, func(m alert.Matcher) string { return alert.Matchers{m}.String() })
			action := alert.Action{Do: alert.DoSilence, Match: conditions, Until: s.Until, By: s.By, Why: s.Why}
			if s.Scheduled {
				action.From = s.Since
			}
			if err := w.node.Act(ctx, action); err != nil {
				return fmt.Errorf("alert silence %d could not be copied to the device's new name `%s` (%w), so its "+
					"alerts will notify again. To silence them, run: %s alerts silence",
					s.ID, x.To, err, w.Program)
			}
		}
	}
	return nil
}
