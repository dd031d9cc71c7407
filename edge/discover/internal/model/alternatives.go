package model

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/errcode"
)

// Guess is a choice, and its opposite.
type Guess struct {
	Stream, Made, Unless string
	Names                []string // that it is about
	Also                 []Guess  // the same, of other streams

	Devices Devices  // says the opposite
	Pivot   []string // or these columns name what is measured
	Key     []string // or, without both, this key of the stream
}

// Devices is what the user says about the levels of some topics: {name} is a device or a part of its name, and no
// other level is. + is any level, # all further ones. Without # these are left to the search.
type Devices string

func (g Guess) String() string {
	return fmt.Sprintf("%s. If %s: %s", g.Text(), g.Unless, FlagsOf(g.Overrides()))
}

// Overrides reverse the guess in all its streams.
func (g Guess) Overrides() (list []Override) {
	for _, o := range g.all() {
		if !slices.Contains(list, o.Flag()) {
			list = append(list, o.Flag())
		}
	}
	return list
}

// FlagsOf writes overrides as part of a command line.
func FlagsOf(list []Override) string {
	flags := make([]string, len(list))
	for i, o := range list {
		flags[i] = o.String()
	}
	return strings.Join(flags, " ")
}

// all are the guesses that are taken back with it. What is said of topics counts for all their streams, and renames
// them.
func (g Guess) all() []Guess {
	list := append([]Guess{g}, g.Also...)
	if slices.ContainsFunc(list, func(o Guess) bool { return o.Devices != "" }) {
		return slices.DeleteFunc(list, func(o Guess) bool { return o.Devices == "" })
	}
	return list
}

// Flag is the override that reverses the guess.
func (g Guess) Flag() Override {
	switch {
	case g.Devices != "":
		return Override{"--devices", string(g.Devices)}
	case g.Pivot != nil:
		return ColumnsOverride("--pivot", g.Stream, g.Pivot)
	}
	return ColumnsOverride("--key", g.Stream, g.Key)
}

// maxShown is how many names a guess shows.
const maxShown = 12

func (g Guess) Text() string {
	var shown []string
	for _, name := range g.Names[:min(len(g.Names), maxShown)] {
		shown = append(shown, prose.Clean(name, 40))
	}
	if len(g.Names) > maxShown {
		shown = append(shown, "…")
	}
	streams := g.Stream
	for _, o := range g.Also {
		streams += ", " + o.Stream
	}
	return fmt.Sprintf("%s: %s: %s", prose.Clean(streams, 200), g.Made, strings.Join(shown, ", "))
}

// Check says what is wrong with it.
func (d Devices) Check() error {
	parts := strings.Split(string(d), "/")
	for i, p := range parts {
		why := ""
		switch {
		case d == "":
			why = "it is empty"
		case vocab.LevelName.MatchString(p) && slices.ContainsFunc(parts[:i], func(o string) bool {
			return vocab.LevelName.MatchString(o) && vocab.Snake(o) == vocab.Snake(p)
		}):
			why = p + " stands there twice"
		case vocab.LevelName.MatchString(p) && vocab.Snake(p) == "time":
			why = "time is the column of the time of a reading"
		case p == "#" && i < len(parts)-1:
			why = "# is the last level"
		case p != "#" && p != "+" && !vocab.LevelName.MatchString(p) && strings.ContainsAny(p, "{}+#"):
			why = "a level is a text, {name}, + or #"
		default:
			continue
		}
		return errcode.Errorf(errcode.Invalid, "--devices %s: %s. Write a topic with {name} where a device stands, "+
			"such as 'shop/{freezer}/+'", prose.Clean(string(d), 80), why)
	}
	return nil
}
