package infer

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/render"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/internal/errcode"
)

// Overrides cannot be inferred again, so edge.yaml records them and a later run does not drop them silently.

// Add applies one override. It does not change the slices and maps that copies of the options share.
func (o *Options) Add(v model.Override) error {
	subject, value, hasValue := strings.Cut(v.Value, "=")
	if example, needsValue := flagExamples[v.Flag]; needsValue && !hasValue {
		return errcode.Errorf(errcode.Invalid, "%s: write %s", v, example)
	}

	switch v.Flag {
	case "--key":
		o.Keys = WithEntry(o.Keys, subject, model.KeyColumns(value))
	case "--pivot":
		o.Pivots = WithEntry(o.Pivots, subject, model.KeyColumns(value))
	case "--decode":
		o.Formats = WithEntry(o.Formats, subject, value)
	case "--bytes":
		o.Bytes = append(slices.Clip(o.Bytes), v.Value)
	case "--devices":
		o.Devices = append(slices.Clip(o.Devices), model.Devices(v.Value))
		return model.Devices(v.Value).Check()
	case "--set":
		s, err := ParseSetting(v.Value)
		o.Settings = append(slices.Clip(o.Settings), s)
		return err
	default:
		return errcode.Errorf(errcode.Invalid,
			"unknown flag %s: use --key, --pivot, --devices, --set, --bytes or --decode", prose.Clean(v.Flag, 40))
	}
	return nil
}

var flagExamples = map[string]string{
	"--key":    "the stream and its columns, such as --key shop=site,freezer",
	"--pivot":  "the stream and its columns, such as --pivot plant=tag",
	"--decode": "TOPIC=TYPE for protobuf, or STREAM.COLUMN=FORMAT for a binary frame",
}

// typedWord matches a word of a typed line, with quoted parts and the blanks before it.
var typedWord = regexp.MustCompile(`\s*(?:'[^']*'|"[^"]*"|\S)+`)

// ParseOverrides reads flags as typed at a prompt. Values need no quotes, and --set may be left out.
func ParseOverrides(line string) (list []model.Override) {
	for _, raw := range typedWord.FindAllString(line, -1) {
		word := strings.TrimSpace(raw)
		last := len(list) - 1
		switch {
		case strings.HasPrefix(word, "--"):
			flag, value, _ := strings.Cut(word, "=")
			list = append(list, model.Override{Flag: flag, Value: value})
		case last < 0, list[last].Value != "" && settingStart.MatchString(word):
			list = append(list, model.Override{Flag: "--set", Value: word})
		default:
			list[last].Value += raw
		}
	}

	for i := range list {
		list[i].Value = unquoted(list[i].Value)
	}
	return list
}

var settingStart = vocab.Compile(`^['"]?[^\s.=$@]+\.[^\s.=]+\.\w+=`)

// With infers a new plan from the same messages and some more overrides.
func (plan *Plan) With(list ...model.Override) (*Plan, error) {
	if plan.Rerun == nil {
		return nil, errcode.Errorf(errcode.Invalid, "this stream cannot be corrected here: edit its files afterwards")
	}

	opt := plan.Options
	for _, o := range list {
		if err := opt.Add(o); err != nil {
			return nil, err
		}
	}

	next, err := plan.Rerun(opt)
	if err != nil && len(opt.Devices) > len(plan.Options.Devices) &&
		len(opt.Keys)+len(opt.Pivots)+len(opt.Settings) > 0 {
		err = fmt.Errorf("%w. --devices can rename streams and columns, so give it before other corrections of them", err)
	}
	return next, err
}

// Flags returns the overrides of a plan as command-line flags.
func (plan *Plan) Flags() []string { return plan.Overrides }

// checkFormats refuses a --decode that had no effect.
func (plan *Plan) checkFormats() error {
	for _, subject := range slices.Sorted(maps.Keys(plan.Options.Formats)) {
		name := plan.Options.Formats[subject]
		uses := func(t *model.Draft) bool {
			if c := columnNamed(t, strings.TrimPrefix(subject, t.Stream+".")); c != nil &&
				strings.HasPrefix(subject, t.Stream+".") {
				return slices.ContainsFunc(t.Columns, func(o model.Column) bool {
					return strings.Contains(o.From, c.From+", "+name+".")
				})
			}
			return t.Format.Message == name && slices.ContainsFunc(t.Samples, func(s payload.Sample) bool {
				return s.Topic == subject
			})
		}

		if !slices.ContainsFunc(plan.Drafts, uses) {
			return errcode.Errorf(errcode.Invalid, "%s: the topic or column before the = does not exist, or its data "+
				"is not in the format after the =. Run discover without this flag to see the formats that fit",
				model.Override{Flag: "--decode", Value: subject +
					"=" + name})
		}
	}
	return nil
}

// AsFlags returns the overrides in the options as command-line flags.
func (o *Options) AsFlags() (flags []string) {
	add := func(flag, value string) {
		flags = append(flags, flag+" "+prose.ShellWord(prose.Clean(value, prose.MaxListLength)))
	}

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
		add("--key", stream+"="+cmp.Or(strings.Join(o.Keys[stream], ","), model.NoColumns))
	}
	for _, stream := range slices.Sorted(maps.Keys(o.Pivots)) {
		add("--pivot", stream+"="+cmp.Or(strings.Join(o.Pivots[stream], ","), model.NoColumns))
	}

	for _, s := range o.Settings {
		flags = append(flags, s.String())
	}
	return flags
}

// Forgotten lists the flags that a folder was generated with and that opt neither repeats nor replaces.
func Forgotten(folder string, opt Options) (flags []string) {
	subject := func(flag string) string {
		about, _, _ := strings.Cut(strings.ReplaceAll(flag, "'", ""), "=")
		// A no_value setting adds to the earlier ones instead of replacing them.
		if strings.HasSuffix(about, ".no_value") {
			return flag
		}
		return about
	}

	text, _ := os.ReadFile(filepath.Join(folder, model.EdgeFile)) // a new folder has none
	for line := range strings.Lines(string(text)) {
		if flag, ok := strings.CutPrefix(strings.TrimSpace(line), render.FlagsComment); ok &&
			!slices.ContainsFunc(opt.AsFlags(), func(now string) bool { return subject(now) == subject(flag) }) {
			flags = append(flags, flag)
		}
	}
	return flags
}
