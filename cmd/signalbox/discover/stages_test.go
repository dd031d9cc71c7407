package discover

import (
	"fmt"
	"hash/crc32"
	"reflect"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/alerts"
	"signalbox/cmd/signalbox/discover/internal/columns"
	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/keys"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/pivot"
	"signalbox/cmd/signalbox/discover/internal/sample"
	"signalbox/cmd/signalbox/discover/internal/topics"
	"signalbox/cmd/signalbox/discover/internal/units"
)

// fingerprint hashes everything that is reachable from a value.
func fingerprint(v reflect.Value, seen map[uintptr]uint32) (sum uint32) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() || v.Type() == reflect.TypeFor[*time.Location]() {
			return 0
		}
		if _, ok := seen[v.Pointer()]; !ok {
			seen[v.Pointer()] = 0
			seen[v.Pointer()] = fingerprint(v.Elem(), seen)
		}
		return seen[v.Pointer()]
	case reflect.Struct:
		for _, field := range v.Fields() {
			sum = 31*sum + fingerprint(field, seen)
		}
	case reflect.Slice:
		for i := range v.Len() {
			sum = 31*sum + fingerprint(v.Index(i), seen)
		}
	default:
		return crc32.ChecksumIEEE(fmt.Append(nil, v))
	}
	return sum
}

func TestStagesLeaveTheirInputUnchanged(t *testing.T) {
	unchanged := func(stage string, input any, run func()) {
		before := fingerprint(reflect.ValueOf(input), map[uintptr]uint32{})
		if run(); fingerprint(reflect.ValueOf(input), map[uintptr]uint32{}) != before {
			t.Errorf("%s changed its input", stage)
		}
	}
	must := func(_ any, err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	messages := rounds(`shop/f1 {"ts":NOW,"temp":214#,"alarm":true}`, `shop/f2 {"ts":NOW,"temp":32767,"alarm":false}`,
		`gw/up [{"tag":"W1:Level","value":18.#},{"tag":"W1:Flow","value":61.#},{"tag":"W2:Level","value":21.#},{"tag":"W2:Flow","value":73.#}]`,
		`hall {"room":"east","kw":4.#}`, `hall {"room":"west","kw":19.#}`, "pv/roof/power/value 1,23# W",
		`log/m1/NOW {"bar":2.#}`)
	sampled, err := sample.Read(messages, sample.Input{})
	must(nil, err)
	var groups []*model.Group
	unchanged("topics", sampled, func() { groups = topics.Group(sampled.Samples, topics.Input{}).Groups })
	a := infer.NewPass(Options{Now: start})
	timed := func(draft *model.Draft) (out *model.Draft) {
		unchanged("clock", draft, func() { out = a.Clock.WithTime(draft) })
		return out
	}
	var drafts []*model.Draft
	unchanged("columns", groups, func() { drafts = columns.Draft(groups, columns.Input{WithTime: timed}).Drafts })
	for _, draft := range drafts {
		tried, err := a.Decode(draft.Mapping(), pivot.Messages(draft))
		must(nil, err)
		s := infer.Assemble([]*model.Draft{draft}, tried.Batches)[0]
		e := s.Readings(tried.Batches)
		unchanged("keys", s, func() { s, _ = keys.Choose(s, tried.Batches, nil) })
		unchanged("pivot", s, func() { must(pivot.Apply(s, tried, pivot.Input{SqlRoom: 1 << 20, Decode: a.Decode})) })
		unchanged("scaling", s, func() { units.ChooseScaling(s, e, nil) })
		unchanged("intervals", s, func() { s = alerts.WithIntervals(s, e) })
		unchanged("validity", s, func() { s = units.WithValidity(s, e) })
		unchanged("ends", s, func() { s = alerts.WithEnds(s, e) })
	}
	f := found(t, messages, Options{})
	unchanged("render", f.Streams, func() { f.Files() })
}
