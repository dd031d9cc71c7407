package infer

import (
	"fmt"
	"regexp"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
)

// fixEffects holds the texts that say when to choose an override and what it does. It is indexed by the KEY=VALUE or
// the KEY of a --set, or else by the flag. COLUMN and VALUE in a text stand for those of the override.
var fixEffects = map[string]string{
	"divide=1":    "If the guessed scale of COLUMN is wrong, this stores its values as sent.",
	"divide=-1":   "If COLUMN should be negative, this negates it.",
	"divide=0.01": "If COLUMN is a fraction, this makes it a percentage: dividing by 0.01 multiplies by 100.",
	"divide":      "If COLUMN is VALUE times too large, this divides it by VALUE.",
	"no_value=-": "Tables ignore values of COLUMN that look like error codes (see the warning below). If they are " +
		"real, this keeps them.",
	"no_value":    "If VALUE in COLUMN is an error code, this stores NULL instead.",
	"signed=0":    "COLUMN is read as a signed 16-bit number. If it cannot be negative, this reads it as unsigned.",
	"type=STRING": "COLUMN is stored as a number. If it is a code, this stores it as a string.",
	"type=DOUBLE": "COLUMN is stored as a string. If it is a measurement, this stores it as a number.",
	"decimal":     "If the device writes 1VALUE5 for one and a half, this reads COLUMN with that decimal separator.",

	"from=received": "If the timestamps in the messages are unreliable, this uses the time of receipt instead.",
	"from":          "If `VALUE` is the time of the measurement, this makes it the timestamp.",
	"format":        "If the dates shown are wrong, this swaps day and month.",
	"zone": "If the device sends local time, this uses its timestamps. In the flags, time.zone must be the " +
		"device's time zone.",
	"clock": "If the device's clock is slow, this lets the agent correct its timestamps.",

	"--pivot": "If a measurement is missing from the table above, this stores one row per measurement instead of " +
		"one column each.",
	"--decode": "If the values shown are wrong, this decodes the bytes in the `VALUE` format.",
}

// describeFix explains the fix of a finding, which must have one.
func describeFix(found model.Finding) string {
	last := found.Fix[len(found.Fix)-1]
	if last.Flag == "--key" {
		_, columns, _ := strings.Cut(last.Value, "=")
		return fmt.Sprintf("This %s. The [%s] warning below says when to choose it.", model.KeyEffect(columns),
			found.Check)
	}
	if effect := describeOverride(last); effect != "" {
		return effect
	}
	return "This applies the remedy of the [" + string(found.Check) + "] warning below."
}

// describeOverride returns the text of fixEffects for an override, or "".
func describeOverride(o model.Override) string {
	target, value, _ := strings.Cut(o.Value, "=")
	parts := strings.Split(target, ".") // STREAM.COLUMN.KEY for --set
	key := parts[len(parts)-1]
	column := parts[max(0, len(parts)-2)]
	fill := strings.NewReplacer("COLUMN", prose.Name(column), "VALUE", prose.Clean(value, maxNameLength))
	for _, name := range []string{o.Flag, key + "=" + value, key} {
		if effect, ok := fixEffects[name]; ok {
			return fill.Replace(effect)
		}
	}
	return ""
}

// describeGuess explains the option that reverses a guess: when to choose it, and what it does.
func describeGuess(g model.Guess) string {
	text := fmt.Sprintf("If %s, this %s.", g.Unless, g.Effect())
	if len(g.Overrides()) > 1 {
		text += " These devices appear in " + g.Streams() + ", so there is a flag for each."
	}
	return text
}

// extraction matches a function that takes a value from within a field, and captures that field.
var extraction = regexp.MustCompile(`^(?:part|hex|base64)\(([^,()]+),`)

// describePath names the part of a message that a mapping path reads.
func describePath(path string) string {
	if m := extraction.FindStringSubmatch(path); m != nil {
		return "a part of " + describePath(m[1])
	}

	path = prose.Clean(path, maxCardText)
	switch {
	case strings.HasPrefix(path, "@^"):
		return "field " + prose.Name(strings.TrimLeft(path, "@^.")) + ", next to the list of readings in the message"
	case strings.HasPrefix(path, "@"):
		return "field " + prose.Name(strings.TrimLeft(path, "@.")) + " of each record in the message"
	case strings.HasPrefix(path, "{"):
		return "topic level " + prose.Name(path)
	}
	return "message field " + prose.Name(path)
}
