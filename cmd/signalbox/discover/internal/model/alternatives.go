package model

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/internal/errcode"
)

// Guess is an uncertain choice, with the alternative that reverses it.
type Guess struct {
	Stream string
	Made   string   // the choice; guesses of several streams are merged if Made and Names agree
	Unless string   // the condition under which it is wrong, naming the values concerned
	Names  []string // the names concerned
	Also   []Guess  // the same guess, as made for other streams

	Devices Devices  // the alternative, if it is a topic pattern
	Pivot   []string // the alternative, if it is a list of pivot columns
	Key     []string // the alternative key of the stream, if Devices and Pivot are empty

	Unpivots bool // Key turns pivoted columns back into rows
}

// Devices is a --devices topic pattern. Only its {name} levels identify a device. + matches one level and # all
// remaining ones. Without #, the roles of the remaining levels are inferred.
type Devices string

func (g Guess) String() string {
	return fmt.Sprintf("%s. If %s, this option %s: %s", g.Text(), g.Unless, g.Effect(), FlagsOf(g.Overrides()))
}

// Effect describes what the overrides of the guess do.
func (g Guess) Effect() string {
	switch {
	case path.Base(string(g.Devices)) == "+":
		return "stops using that topic level to identify devices"
	case g.Devices != "":
		return "uses that topic level to identify devices"
	case g.Unpivots:
		return "gives each a row instead"
	case len(g.Pivot) > 0:
		return "gives them separate columns instead of separate rows"
	case g.Pivot != nil:
		return "stores a row per measurement instead of a column"
	}
	return KeyEffect(strings.Join(g.Key, ","))
}

// KeyEffect describes what --key does with a comma-separated list of columns.
func KeyEffect(columns string) string {
	if columns == "" || columns == NoColumns {
		return "treats all messages as coming from one device"
	}
	return "identifies each device by " + prose.Columns(strings.Split(columns, ","))
}

// Overrides returns the overrides that reverse the guess in all its streams.
func (g Guess) Overrides() (list []Override) {
	for _, o := range g.reversedTogether() {
		if !slices.Contains(list, o.Flag()) {
			list = append(list, o.Flag())
		}
	}
	return list
}

// FlagsOf formats overrides as part of a command line.
func FlagsOf(list []Override) string {
	flags := make([]string, len(list))
	for i, o := range list {
		flags[i] = o.String()
	}
	return strings.Join(flags, " ")
}

// reversedTogether returns the guesses to reverse together. Topic patterns take precedence, because they apply to all
// streams of their topics and rename them.
func (g Guess) reversedTogether() []Guess {
	list := append([]Guess{g}, g.Also...)
	if slices.ContainsFunc(list, func(o Guess) bool { return o.Devices != "" }) {
		return slices.DeleteFunc(list, func(o Guess) bool { return o.Devices == "" })
	}
	return list
}

// Flag returns the override that reverses the guess.
func (g Guess) Flag() Override {
	switch {
	case g.Devices != "":
		return Override{"--devices", string(g.Devices)}
	case g.Pivot != nil:
		return ColumnsOverride("--pivot", g.Stream, g.Pivot)
	}
	return ColumnsOverride("--key", g.Stream, g.Key)
}

// Text names the streams and the choice that was made.
func (g Guess) Text() string { return g.Streams() + ": " + g.Made }

// Streams names the streams of the guess for a message.
func (g Guess) Streams() string {
	streams := []string{g.Stream}
	for _, o := range g.Also {
		streams = append(streams, o.Stream)
	}
	return prose.Labelled("stream", prose.EachName(streams))
}

// Check validates the pattern.
func (d Devices) Check() error {
	parts := strings.Split(string(d), "/")
	for i, p := range parts {
		problem := ""
		isWildcard := p == "#" || p == "+"
		switch {
		case d == "":
			problem = "it is empty"
		case vocab.LevelName.MatchString(p) && slices.ContainsFunc(parts[:i], func(o string) bool {
			return vocab.LevelName.MatchString(o) && vocab.Snake(o) == vocab.Snake(p)
		}):
			problem = p + " appears twice"
		case vocab.LevelName.MatchString(p) && vocab.Snake(p) == "time":
			problem = "the name `time` is reserved for the timestamp column"
		case p == "#" && i < len(parts)-1:
			problem = "the wildcard `#` must be the last level"
		case !isWildcard && !vocab.LevelName.MatchString(p) && strings.ContainsAny(p, "{}+#"):
			problem = "each level must be a literal, {name}, + or #"
		default:
			continue
		}

		return errcode.Errorf(errcode.Invalid, "--devices %s: %s. Write a topic with {name} at the level that names "+
			"the device, such as 'shop/{freezer}/+'", prose.Clean(string(d), 80), problem)
	}
	return nil
}
