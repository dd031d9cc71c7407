package discover

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// What a person has said in flags is in no message. So edge.yaml lists it, and the next run does not drop it without a word.

const saidMark = "# Made with: "

// said are the facts of some options, as flags.
func (o *Options) said() (flags []string) {
	add := func(flag, value string) { flags = append(flags, flag+" "+ShellWord(clean(value, maxNamed))) }
	for _, topic := range o.Bytes {
		add("--bytes", topic)
	}
	for _, subject := range slices.Sorted(maps.Keys(o.Formats)) {
		add("--decode", subject+"="+o.Formats[subject])
	}
	for _, topic := range o.Devices {
		add("--devices", string(topic))
	}
	for _, stream := range slices.Sorted(maps.Keys(o.Keys)) {
		add("--key", stream+"="+cmp.Or(strings.Join(o.Keys[stream], ","), noColumns))
	}
	for _, stream := range slices.Sorted(maps.Keys(o.Pivots)) {
		add("--pivot", stream+"="+cmp.Or(strings.Join(o.Pivots[stream], ","), noColumns))
	}
	for _, s := range o.Settings {
		flags = append(flags, s.String())
	}
	return flags
}

// Forgotten lists the flags with which a folder was made, and that some options neither repeat nor change.
func Forgotten(folder string, opt Options) (flags []string) {
	subject := func(flag string) string {
		about, _, _ := strings.Cut(strings.ReplaceAll(flag, "'", ""), "=")
		if strings.HasSuffix(about, ".no_value") { // it adds to the others
			return flag
		}
		return about
	}
	text, _ := os.ReadFile(filepath.Join(folder, edgeFile)) // a new folder has none
	for line := range strings.Lines(string(text)) {
		if flag, ok := strings.CutPrefix(strings.TrimSpace(line), saidMark); ok && !slices.ContainsFunc(opt.said(), func(now string) bool { return subject(now) == subject(flag) }) {
			flags = append(flags, flag)
		}
	}
	return flags
}
