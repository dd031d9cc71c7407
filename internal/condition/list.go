package condition

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/internal/wording"
)

// Merge combines the conditions that have the same code and subject.
func Merge(list []Condition) (merged []Condition) {
	index := make(map[string]int, len(list))
	for _, c := range list {
		i, seen := index[c.Key()]
		if !seen {
			index[c.Key()] = len(merged)
			merged = append(merged, c)
			continue
		}

		m := &merged[i]
		if !strings.Contains(m.Message, c.Message) {
			m.Message += "\n" + c.Message
		}
		m.Count += c.Count
		m.Members = append(slices.Clip(m.Members), c.Members...)
		m.Quiet = m.Quiet && c.Quiet
		m.Last = later(m.Last, c.Last)
	}
	return merged
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

const (
	// MaxAlerts is how many subjects of one code get an alert, and a line in the status, of their own.
	MaxAlerts = 10
	// Others is the subject of a condition that Fold has made.
	Others = "others"
)

// Fold sorts conditions by class and code. It keeps up to limit subjects of each code, and replaces the rest with a
// single summary. It prefers the conditions that notify, oldest first, so that a new subject does not displace an
// existing alert.
func Fold(list []Condition, limit int, now time.Time) (folded []Condition) {
	byCode := map[Code][]*Condition{}
	for i := range list {
		byCode[list[i].Code] = append(byCode[list[i].Code], &list[i])
	}

	byClass := func(a, b Code) int {
		return cmp.Or(slices.Index(classes, a.Class())-slices.Index(classes, b.Class()), cmp.Compare(a, b))
	}
	for _, code := range slices.SortedFunc(maps.Keys(byCode), byClass) {
		group := byUrgency(byCode[code], now)
		for _, c := range group[:min(len(group), limit)] {
			folded = append(folded, *c)
		}
		if len(group) > limit {
			folded = append(folded, summarize(group[limit:], now))
		}
	}
	return folded
}

// byUrgency returns the conditions that notify and are not summaries, oldest first, followed by the others. It reorders
// group.
func byUrgency(group []*Condition, now time.Time) []*Condition {
	slices.SortFunc(group, func(a, b *Condition) int {
		return cmp.Or(a.Folded-b.Folded, a.Since.Compare(b.Since), cmp.Compare(a.Subject, b.Subject))
	})

	var first, rest []*Condition
	for _, c := range group {
		if c.Folded == 0 && c.Notifies(now) {
			first = append(first, c)
		} else {
			rest = append(rest, c)
		}
	}
	return append(first, rest...)
}

// maxNamed is how many subjects a summary lists.
const maxNamed = 5

// summarize returns the condition with the subject Others that stands for rest. It is quiet unless one of them
// notifies.
func summarize(rest []*Condition, now time.Time) Condition {
	sum := Condition{Code: rest[0].Code, Subject: Others, Since: rest[0].Since, Quiet: true}
	var names []string
	for _, c := range rest {
		sum.Folded += max(1, c.Folded)
		sum.Last = later(sum.Last, c.Last)
		if c.Notifies(now) {
			sum.Quiet = false
			sum.Members = append(append(sum.Members, c.Subject), c.Members...)
		}
		if len(names) < maxNamed {
			names = append(names, c.Subject)
		}
	}

	sum.Message = fmt.Sprintf("%s This also affects %s.", sum.Code.Info().Meaning, wording.FewOf(names, maxNamed, sum.Folded))
	return sum
}

// Counts returns the number of subjects by code.
func Counts(list []Condition) map[Code]int {
	counts := map[Code]int{}
	for i := range list {
		counts[list[i].Code] += max(1, list[i].Folded)
	}
	return counts
}

// LogChanges logs each condition that has started or ended between two lists, and each loss that recurs after its alert
// has ended. It reports whether it has logged anything.
func LogChanges(log *slog.Logger, before, after []Condition) (changed bool) {
	gone := make(map[string]*Condition, len(before))
	for i := range before {
		gone[before[i].Key()] = &before[i]
	}

	for _, c := range after {
		was := gone[c.Key()]
		delete(gone, c.Key())
		if was != nil && c.Last.Sub(was.Last) < AlertFor {
			continue
		}

		changed = true
		info := c.Code.Info()
		write := log.Warn
		if info.Class == Advice {
			write = log.Info
		}
		write("condition started", "code", c.Code, "class", info.Class, "subject", c.Subject, "since", Time(c.Since),
			"detail", c.Message, "remedy", info.Remedy)
	}

	for _, c := range before {
		if gone[c.Key()] != nil {
			log.Info("condition ended", "code", c.Code, "class", c.Code.Class(), "subject", c.Subject)
		}
	}
	return changed || len(gone) > 0
}
