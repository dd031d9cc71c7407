package discover

import (
	"fmt"
	"slices"
	"strings"
)

// Products lists the profiles that matched.
func (f *Findings) Products() (names []string) {
	for _, t := range f.tables {
		if t.dialect != nil {
			names = append(names, t.dialect.Name)
		}
		if t.product != "" {
			names = append(names, t.product)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Remainder describes what is on no card: lost values, unread topics, and findings that belong to no stream.
func (f *Findings) Remainder() string {
	streams := f.Streams()
	return f.problems(func(found Finding) bool { return !slices.Contains(streams, found.Stream) })
}

// Why describes every finding, guess and observation, and what was not read.
func (f *Findings) Why() string {
	var guesses, numbers []string
	for _, g := range f.guesses {
		guesses = append(guesses, clean(g.String(), maxRemark))
	}
	for _, s := range f.streams {
		if list := f.integers[s.name]; list != nil {
			numbers = append(numbers, clean(s.name, 60)+", "+unscaledIntegers+": "+observed(list))
		}
		if list := f.constants[s.name]; list != nil {
			numbers = append(numbers, clean(s.name, 60)+", "+constantNumbers+": "+observed(list))
		}
	}
	return f.problems(func(Finding) bool { return true }) + section("Alternative device keys", guesses) + section("Taken as sent", numbers)
}

func (f *Findings) problems(keep func(Finding) bool) string {
	var lost, others, skipped []string
	for _, l := range f.Losses {
		lost = append(lost, fmt.Sprintf("[%s] no column reads %s", ValueLost, l))
	}
	for _, found := range f.findingsWhere(keep) {
		others = append(others, fmt.Sprintf("[%s] %s", found.Check, found.Message))
	}
	for _, u := range f.Unread {
		skipped = append(skipped, fmt.Sprintf("%s (%s): %s", clean(u.topic, 80), count(u.messages, "message"), clean(u.why, maxNamed)))
	}
	return section("Please check", append(truncated(lost), others...)) + section("Not read", truncated(skipped))
}

func truncated(lines []string) []string {
	if more := len(lines) - maxListed; more > 0 {
		return append(lines[:maxListed], fmt.Sprintf("and %d more", more))
	}
	return lines
}

func section(heading string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return "\n" + heading + ":\n  - " + strings.Join(lines, "\n  - ") + "\n"
}
