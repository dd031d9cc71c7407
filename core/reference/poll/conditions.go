package poll

import (
	"fmt"
	"strings"
	"time"

	"signalbox/core/reference/rowsource"
	"signalbox/engine/static/keyed"
	"signalbox/internal/condition"
	"signalbox/internal/wording"
)

// Conditions reports the polled tables that are not loaded, that have advice, or whose polls fail. It reads only
// replicated state, so every node derives the same list.
func Conditions(tables []*keyed.State, now time.Time) (list []condition.Condition) {
	for _, t := range tables {
		if t.Source == "" {
			continue
		}
		if !t.Loaded {
			list = append(list, condition.New(condition.TableNotLoaded, "table "+t.Name, "%s is not loaded: no poll of "+
				"the source %s has succeeded yet. Joins find no rows in it, and backfills that read it wait.",
				t.Name, t.Source))
		}
		if t.Notes.Advice != "" {
			list = append(list, condition.New(condition.SourceAdvice, "table "+t.Name, "%s, from the source %s: %s",
				t.Name, t.Source, t.Notes.Advice))
		}
		if f := t.Failure; f.Polls > 0 {
			c := condition.New(condition.SourceFailing, "table "+t.Name, "Polling %s from the source %s fails %s. %s",
				t.Name, t.Source, strings.TrimRight(f.Cause, "."), describeRows(t, now))
			c.Since = time.UnixMicro(f.Since)
			c.Quiet = f.Polls < failuresToAlert
			list = append(list, c)
		}
	}
	return list
}

// describeRows returns a sentence about how many rows a table with failing polls still has, and how old they are.
func describeRows(t *keyed.State, now time.Time) string {
	if !t.Loaded {
		return "It has never been loaded."
	}

	kept := "It keeps its " + wording.Count(t.Len, "row")
	if t.Failure.LastGood == 0 { // the last good poll was before a restart or a change of leader
		since := time.UnixMicro(t.Failure.Since)
		return fmt.Sprintf("%s from before %s, over %s ago.", kept, condition.Time(since), age(since, now))
	}
	good := time.UnixMicro(t.Failure.LastGood)
	return fmt.Sprintf("%s from %s, %s ago.", kept, condition.Time(good), age(good, now))
}

func age(of, now time.Time) string {
	switch d := max(0, now.Sub(of)); {
	case d < 2*time.Minute:
		return wording.Count(int(d.Seconds()), "second")
	case d < 2*time.Hour:
		return wording.Count(int(d.Minutes()), "minute")
	default:
		return wording.Count(int(d.Hours()), "hour")
	}
}

// Unusable reports the tables that a follower could not poll, before a failover makes that matter.
func Unusable(tables []*keyed.State, node string, sources rowsource.Sources) (list []condition.Condition) {
	for _, t := range tables {
		if t.Source == "" {
			continue
		}
		if err := sources.Check(t.Source, t.Query); err != nil {
			list = append(list, condition.New(condition.SourceUnusable, "node "+node+", table "+t.Name,
				"%s cannot poll %s if it becomes the leader: %v.", node, t.Name, err))
		}
	}
	return list
}
