package discover

import (
	"cmp"
	"embed"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/goccy/go-yaml"

	"signalbox/edge/recording"
)

//go:embed profiles/*.yaml
var profileFiles embed.FS

// product is one file of the profiles folder, whose README.md describes the fields.
type product struct {
	Name, Match, Time string
	Priority          int
	MatchAll          bool `yaml:"match_all"`
	Topics            []dialect
	Values            []fact
	Examples          []struct {
		Message string
		Row     map[string]string
	}

	sign lazyRegexp
}

// fact is what a profile knows about some fields, or last topic levels.
type fact struct {
	Field, Name, Unit, Positions string
	Divide, Plus                 float64
	NoValue                      float64 `yaml:"no_value"`
	Codes                        map[string]string

	of lazyRegexp
}

// products returns all profiles in the order in which they are tried.
var products = sync.OnceValue(func() []product {
	files, _ := fs.Glob(profileFiles, "profiles/*.yaml") // the pattern is valid
	list := make([]product, len(files))
	for i, file := range files {
		if err := list[i].load(file); err != nil {
			panic(fmt.Errorf("%s: %w", file, err)) // the file is part of the program
		}
	}
	slices.SortStableFunc(list, func(x, y product) int { return y.Priority - x.Priority })
	return list
})

func (p *product) load(file string) error {
	data, err := profileFiles.ReadFile(file)
	if err != nil {
		return err
	}
	if err := yaml.UnmarshalWithOptions(data, p, yaml.Strict()); err != nil {
		return err
	}
	p.sign = lazy(p.Match)
	for i := range p.Values {
		p.Values[i].of = lazy("^(?:" + p.Values[i].Field + ")$")
	}
	for i := range p.Topics {
		d := &p.Topics[i]
		d.Name, d.parts = cmp.Or(d.Name, p.Name), strings.Split(d.Pattern, "/")
	}
	return nil
}

// dialects returns the topic conventions of all profiles. The first match wins.
var dialects = sync.OnceValue(func() (list []*dialect) {
	for _, p := range products() {
		for i := range p.Topics {
			list = append(list, &p.Topics[i])
		}
	}
	return list
})

// maxSign is how far into a message a sign is looked for.
const maxSign = 4096

func (p *product) sent(m *recording.Message) bool {
	return p.Match != "" && p.sign.MatchString(m.Topic+" "+strings.ReplaceAll(string(m.Payload[:min(len(m.Payload), maxSign)]), "\n", ""))
}

// about is the fact about a member, nil = there is none.
func (p *product) about(member string) *fact {
	if at := slices.IndexFunc(p.Values, func(f fact) bool { return f.of.MatchString(member) }); at >= 0 {
		return &p.Values[at]
	}
	return nil
}

// productOf is the product that has sent some messages, nil = it is none that is known.
func productOf(list []sample) *product {
	list = list[:min(len(list), maxMoments)]
	for i := range products() {
		p := &products()[i]
		if p.MatchAll && !slices.ContainsFunc(list, func(s sample) bool { return !p.sent(s.Message) }) || !p.MatchAll && slices.ContainsFunc(list, func(s sample) bool { return p.sent(s.Message) }) {
			return p
		}
	}
	return nil
}

// namesValue reports a message whose topic ends in what a product calls one of its values: that level is no device.
func namesValue(m *recording.Message) bool {
	last := m.Topic[strings.LastIndexByte(m.Topic, '/')+1:]
	return slices.ContainsFunc(products(), func(p product) bool {
		f := p.about(last)
		return f != nil && f.Field != ".*" && p.sent(m)
	})
}

// knowProduct gives the values of a known product their names, units and scales. What a device describes itself stays.
func (t *table) knowProduct() {
	p := productOf(t.samples)
	if p == nil {
		return
	}
	if t.untimed = p.Time == "received"; t.untimed {
		t.product = p.Name
	}
	for i := range t.sources {
		s := &t.sources[i]
		own, place := t.memberOf(s)
		if f := p.about(own); f != nil && s.unit == "" && s.divide == 0 && f.apply(s, place) {
			t.product = p.Name
		}
	}
}

// memberOf is the member, or the level of the topic, that holds a value; and its place if that is a list, else -1.
func (t *table) memberOf(s *source) (name string, place int) {
	path, place := slices.Concat(strings.Split(t.samples[0].Topic, "/"), t.suffix, s.names), -1
	if list, ok := listOf(s.from); ok {
		place, _ = strconv.Atoi(s.from[len(list)+1 : len(s.from)-1])
		path = path[:len(path)-1]
	}
	for _, name := range slices.Backward(path) {
		if !saysNothing.MatchString(name) || name == "Data" {
			return name, place
		}
	}
	return "", place
}

// apply reports whether a fact says something about a value.
func (f fact) apply(s *source, place int) bool {
	if places := strings.Split(f.Positions, ", "); f.Positions != "" {
		if place < 0 || place >= len(places) {
			return false
		}
		said := append(strings.Fields(places[place]), "", "")
		f.Name, f.Unit = said[0], said[1]
		f.Divide, _ = strconv.ParseFloat(said[2], 64)
		s.key = keyName.MatchString(f.Name)
	}
	if f.Divide > 1 && f.Plus == 0 && f.NoValue == 0 && slices.ContainsFunc(spans, func(m span) bool {
		return s.v.lo/f.Divide > 10*m.most && m.name.MatchString(snake(cmp.Or(f.Name, s.called())))
	}) { // another model counts in other parts
		return false
	}
	if s.key = s.key && f.Unit == ""; f.Name != "" {
		s.names = []string{f.Name}
	}
	s.unit, s.divide, s.plus, s.codes, s.v.wrong = f.Unit, cmp.Or(f.Divide, 1), f.Plus, f.Codes, f.NoValue
	return true
}
