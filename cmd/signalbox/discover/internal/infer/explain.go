package infer

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/internal/wording"
)

// Products lists the profiles that matched.
func (plan *Plan) Products() (names []string) {
	for _, t := range plan.Drafts {
		if t.Profile != nil {
			names = append(names, t.Profile.Name)
		}
		if t.Product != "" {
			names = append(names, t.Product)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Remainder describes what is on no card: lost values, unread topics, and findings that belong to no stream.
func (plan *Plan) Remainder() string {
	streams := plan.StreamNames()
	return plan.describeProblems(func(found model.Finding) bool { return !slices.Contains(streams, found.Stream) })
}

// Explain describes every finding, guess and observation, and what was not read.
func (plan *Plan) Explain() string {
	var guesses, numbers []string
	for _, g := range plan.Guesses {
		guesses = append(guesses, prose.Clean(g.String(), maxFindingLength))
	}

	for _, s := range plan.Streams {
		if list := plan.Integers[s.Name]; list != nil {
			numbers = append(numbers, "stream "+prose.Name(s.Name)+": "+unscaledIntegers+": "+Observed(list))
		}
		if list := plan.Constants[s.Name]; list != nil {
			numbers = append(numbers, "stream "+prose.Name(s.Name)+": "+ConstantNumbers+": "+Observed(list))
		}
	}

	return plan.describeProblems(func(model.Finding) bool { return true }) + section("Devices were identified by guessing. "+
		"If a guess is wrong, run discover again with the option shown", guesses) +
		section("Stored as sent", numbers)
}

func (plan *Plan) describeProblems(keep func(model.Finding) bool) string {
	var lost, others, skipped []string
	for _, l := range plan.Losses {
		line := fmt.Sprintf("[%s] %s", model.ValueLost, l)
		if l.Key != model.WholeMessage {
			line += " is not stored in any column. If you need it, add a column to edge.yaml and pipeline.sql"
		}
		lost = append(lost, line)
	}

	for _, found := range plan.findingsWhere(keep) {
		others = append(others, fmt.Sprintf("[%s] %s", found.Check, found.Message))
	}

	for _, u := range plan.Unread {
		skipped = append(skipped,
			fmt.Sprintf("topic `%s` (%s): %s", prose.Clean(u.Topic, 80), wording.Count(u.Messages, "message"),
				prose.Clean(u.Why, prose.MaxListLength)))
	}

	return section("Please check", append(truncated(lost), others...)) +
		section("Skipped topics, of which nothing is stored", truncated(skipped))
}

func truncated(lines []string) []string {
	if more := len(lines) - MaxListed; more > 0 {
		return append(lines[:MaxListed], fmt.Sprintf("and %d more", more))
	}
	return lines
}

func section(heading string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return "\n" + heading + ":\n  - " + strings.Join(lines, "\n  - ") + "\n"
}

// These are the lengths, in characters, at which text is truncated in messages.
const (
	maxFindingLength = 1400 // room for a list of prose.MaxListLength and the remedy
	maxNameLength    = 60
)

// MaxListed is the largest number of skipped topics or lost values that one section of the output lists.
const MaxListed = 20
