package discover

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"signalbox/engine/errcode"
)

// Add applies one override. It does not change the slices and maps that copies of the options share.
func (o *Options) Add(v Override) error {
	subject, value, hasValue := strings.Cut(v.Value, "=")
	if example, needsValue := flagExamples[v.Flag]; needsValue && !hasValue {
		return errcode.Errorf(errcode.Invalid, "%s: write %s", v, example)
	}
	switch v.Flag {
	case "--key":
		o.Keys = withStream(o.Keys, subject, KeyColumns(value))
	case "--pivot":
		o.Pivots = withStream(o.Pivots, subject, KeyColumns(value))
	case "--decode":
		o.Formats = withStream(o.Formats, subject, value)
	case "--bytes":
		o.Bytes = append(slices.Clip(o.Bytes), v.Value)
	case "--devices":
		o.Devices = append(slices.Clip(o.Devices), Devices(v.Value))
		return Devices(v.Value).Check()
	case "--set":
		s, err := ParseSetting(v.Value)
		o.Settings = append(slices.Clip(o.Settings), s)
		return err
	default:
		return errcode.Errorf(errcode.Invalid, "unknown flag %s: use --key, --pivot, --devices, --set, --bytes or --decode", clean(v.Flag, 40))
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
func ParseOverrides(line string) (list []Override) {
	for _, raw := range typedWord.FindAllString(line, -1) {
		word, last := strings.TrimSpace(raw), len(list)-1
		switch {
		case strings.HasPrefix(word, "--"):
			flag, value, _ := strings.Cut(word, "=")
			list = append(list, Override{flag, value})
		case last < 0, list[last].Value != "" && settingStart.MatchString(word):
			list = append(list, Override{"--set", word})
		default:
			list[last].Value += raw
		}
	}
	for i := range list {
		list[i].Value = unquoted(list[i].Value)
	}
	return list
}

var settingStart = lazy(`^['"]?[^\s.=$@]+\.[^\s.=]+\.\w+=`)

// With infers a new plan from the same messages and some more overrides.
func (f *Findings) With(list ...Override) (*Findings, error) {
	if f.rerun == nil {
		return nil, errcode.Errorf(errcode.Invalid, "this stream takes no corrections here: edit its files afterwards")
	}
	opt := f.options
	for _, o := range list {
		if err := opt.Add(o); err != nil {
			return nil, err
		}
	}
	next, err := f.rerun(opt)
	if err != nil && len(opt.Devices) > len(f.options.Devices) && len(opt.Keys)+len(opt.Pivots)+len(opt.Settings) > 0 {
		err = fmt.Errorf("%w. --devices can rename streams and columns, so give it before other corrections of them", err)
	}
	return next, err
}

// Flags returns the overrides of a plan as command-line flags.
func (f *Findings) Flags() []string { return f.flags }

// checkFormats refuses a --decode that had no effect.
func (f *Findings) checkFormats() error {
	for _, subject := range slices.Sorted(maps.Keys(f.options.Formats)) {
		name := f.options.Formats[subject]
		uses := func(t *table) bool {
			if c := t.called(strings.TrimPrefix(subject, t.stream+".")); c != nil && strings.HasPrefix(subject, t.stream+".") {
				return slices.ContainsFunc(t.columns, func(o col) bool { return strings.Contains(o.From, c.From+", "+name+".") })
			}
			return t.form.message == name && slices.ContainsFunc(t.samples, func(s sample) bool { return s.Topic == subject })
		}
		if !slices.ContainsFunc(f.tables, uses) {
			return errcode.Errorf(errcode.Invalid, "%s: no such topic or column has data in that format. Run without it to see which formats fit", Override{"--decode", subject + "=" + name})
		}
	}
	return nil
}
