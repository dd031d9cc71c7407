package catalog

import (
	"cmp"
	"embed"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/goccy/go-yaml"

	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/recording"
)

// Profile is one file of the profiles folder, whose README.md describes the fields.
type Profile struct {
	Name, Match, Time string
	Priority          int
	MatchAll          bool `yaml:"match_all"`
	Topics            []TopicProfile
	Values            []ValueProfile
	Examples          []struct {
		Message string
		Row     map[string]string
	}

	signature vocab.Pattern
}

// ValueProfile is what a profile knows about the fields, or last topic levels, whose names match Field.
type ValueProfile struct {
	Field, Name, Unit, Positions string
	Divide, Plus                 float64
	NoValue                      float64 `yaml:"no_value"`
	Codes                        map[string]string

	pattern vocab.Pattern
}

// TopicProfile is a topic convention of a product. profiles/README.md describes its fields.
type TopicProfile struct {
	Name, Pattern, Key, Skip string
	MixedDevices             bool   `yaml:"mixed_devices"`
	ForeignDevices           bool   `yaml:"foreign_devices"`
	StateField               string `yaml:"state_field"`

	Parts []string // the levels of Pattern
}

//go:embed profiles/*.yaml
var profileFiles embed.FS

// Profiles returns all profiles in the order in which they are tried.
var Profiles = sync.OnceValue(func() []Profile {
	files, _ := fs.Glob(profileFiles, "profiles/*.yaml") // the pattern is valid
	list := make([]Profile, len(files))
	for i, file := range files {
		if err := list[i].load(file); err != nil {
			panic(fmt.Errorf("%s: %w", file, err)) // embedded files cannot be wrong at run time
		}
	}
	slices.SortStableFunc(list, func(x, y Profile) int { return y.Priority - x.Priority })
	return list
})

func (p *Profile) load(file string) error {
	data, err := profileFiles.ReadFile(file)
	if err != nil {
		return err
	}
	if err := yaml.UnmarshalWithOptions(data, p, yaml.Strict()); err != nil {
		return err
	}

	p.signature = vocab.Compile(p.Match)
	for i := range p.Values {
		p.Values[i].pattern = vocab.Compile("^(?:" + p.Values[i].Field + ")$")
	}
	for i := range p.Topics {
		d := &p.Topics[i]
		d.Name, d.Parts = cmp.Or(d.Name, p.Name), strings.Split(d.Pattern, "/")
	}
	return nil
}

// TopicProfiles returns the topic conventions of all profiles. The first match wins.
var TopicProfiles = sync.OnceValue(func() (list []*TopicProfile) {
	for _, p := range Profiles() {
		for i := range p.Topics {
			list = append(list, &p.Topics[i])
		}
	}
	return list
})

// maxSignatureBytes is how much of a payload is searched for a profile's signature.
const maxSignatureBytes = 4096

func (p *Profile) Matches(m *recording.Message) bool {
	head := m.Payload[:min(len(m.Payload), maxSignatureBytes)]
	return p.Match != "" && p.signature.MatchString(m.Topic+" "+strings.ReplaceAll(string(head), "\n", ""))
}

// ValueProfile returns what the profile knows about a field, or nil.
func (p *Profile) ValueProfile(field string) *ValueProfile {
	if at := slices.IndexFunc(p.Values, func(f ValueProfile) bool { return f.pattern.MatchString(field) }); at >= 0 {
		return &p.Values[at]
	}
	return nil
}
