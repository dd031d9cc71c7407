package alert

import (
	"bytes"
	"strings"
	"testing"

	"signalbox/engine/column/codec"
	"signalbox/internal/feature"
)

func act(t *testing.T, s *Set, c Action, now int64) (string, []Transition) {
	t.Helper()
	c.By = "anna"
	done, list, err := s.Act(c, now)
	if err != nil {
		done = "refused: " + err.Error()
	}
	return done, list
}

// Silences and acknowledgements are state: they are restored, shown with the alerts, and end by themselves.
func TestSilenceAckAndClose(t *testing.T) {
	s := newSet(t, testRule())
	s.Observe(0, rowsOf(row{"a", 0, yes, null, "1"}, row{"b", 0, yes, null, "2"}), Observation{})
	if done, _ := act(t, s, Action{Do: DoSilence, Match: []string{"alertname=AtCapacity", "k=~a|z"}, For: 3600 * second, Why: "match"}, second); done != "silence 1 until 1970-01-01T01:00:01.000000Z, of 1 alert now" {
		t.Error(done)
	}
	if done, _ := act(t, s, Action{Do: DoAck, Match: []string{"k=b"}, Why: "on my way"}, 2*second); done != "acknowledged 1 alert" {
		t.Error(done)
	}
	b := s.Encode(nil)
	s, err := DecodeSet(b, Options{})
	if err != nil || !bytes.Equal(s.Encode(nil), b) {
		t.Fatalf("a restored set differs: %v", err)
	}
	for _, a := range s.Active() {
		switch k := a.Labels[0].Value; {
		case k == "a" && (a.Silenced == nil || a.Silenced.By != "anna" || a.Acked != nil),
			k == "b" && (a.Silenced != nil || a.Acked == nil || *a.Acked != Ack{"anna", "on my way", 2 * second}):
			t.Errorf("%+v", a)
		}
	}
	done, list := act(t, s, Action{Do: DoClose, Match: []string{"k=b"}, Why: "broken sensor"}, 3*second)
	if expect(t, list, "b:firing>resolved@3"); done != "closed 1 alert" || list[0].Reason != "closed by anna: broken sensor" {
		t.Errorf("%s, %+v", done, list)
	}
	expect(t, s.Observe(0, rowsOf(row{"b", 4 * second, yes, null, "2"}), Observation{}), "b:resolved>firing@4")
	if a := s.Active(); len(a) != 2 || a[0].Acked != nil || a[1].Acked != nil {
		t.Errorf("a new alert is acknowledged already: %+v", a)
	}
	s.Expire(3600 * second)
	if len(s.Silences()) != 1 {
		t.Error("a silence ended too early")
	}
	if s.Expire(3601 * second); len(s.Silences()) != 0 {
		t.Errorf("it goes on: %+v", s.Silences())
	}
	for says, c := range map[string]Action{
		"no alert that is":        {Do: DoAck, Match: []string{"k=zz"}},
		"there are: AtCapacity":   {Do: DoSilence, Match: []string{"alertname=AtCapacty"}, For: second},
		"say which alerts":        {Do: DoSilence, For: second},
		"would be over already":   {Do: DoSilence, Match: []string{"k=a"}},
		"at most 366d":            {Do: DoSilence, Match: []string{"k=a"}, For: MaxSilence + 1},
		"no silence 7":            {Do: DoUnsilence, Silence: 7},
		"nothing that can be":     {Do: "mute", Match: []string{"k=a"}},
		"no condition on a label": {Do: DoClose, Match: []string{"a"}},
	} {
		if done, _ := act(t, s, c, second); !strings.HasPrefix(done, "refused: ") || !strings.Contains(done, says) {
			t.Errorf("%+v: %s", c, done)
		}
	}
}

// The ID of an alert is hexadecimal, so a pattern for the label id may fit it too.
func TestALabelNamedID(t *testing.T) {
	for _, c := range []struct {
		level       int
		match, want string // $ID is the ID of b's alert
	}{
		{feature.NewestLevel, "id=b", "b"},
		{feature.NewestLevel, "id!=b", "a"},
		{feature.NewestLevel, "id=$ID", "b"},
		{feature.NewestLevel, "id!=$ID", "a"},
		{feature.NewestLevel, "id=~a|$ID", "ab"},
		{feature.NewestLevel, "id=~[0-9a-f].+", ""},
		{feature.IDLabels.Level() - 1, "id=b", ""},
		{feature.IDLabels.Level() - 1, "id=$ID", "b"},
	} {
		r := testRule()
		r.Labels = []Label{{"id", "{{ $labels.k }}"}}
		s := newSet(t, r)
		s.Attach(detached{}, feature.At(c.level))
		s.Observe(0, rowsOf(row{"a", 0, yes, null, ""}), Observation{})
		id := s.Observe(0, rowsOf(row{"b", 0, yes, null, ""}), Observation{})[0].ID

		match := []string{strings.ReplaceAll(c.match, "$ID", id)}
		act(t, s, Action{Do: DoSilence, Match: match, For: second}, second)
		act(t, s, Action{Do: DoAck, Match: match}, second)
		for _, a := range s.Active() {
			selected := strings.Contains(c.want, a.Labels[0].Value)
			if (a.Silenced != nil) != selected || (a.Acked != nil) != selected {
				t.Errorf("%+v: %+v", c, a)
			}
		}
	}
}

// What still fires is reported when a silence ends; before level 2 only what began during it.
func TestSilenceEnds(t *testing.T) {
	s := newSet(t, testRule())
	s.Attach(detached{}, feature.At(1))
	expect(t, s.Observe(0, rowsOf(row{"before", 0, yes, null, ""}), Observation{}), "before:inactive>firing@0")
	act(t, s, Action{Do: DoSilence, Match: []string{"k=~.*"}, For: 600 * second}, 100*second)
	act(t, s, Action{Do: DoSilence, Match: []string{"k=two"}, For: 900 * second}, 100*second)
	expect(t, s.Observe(0, rowsOf(row{"one", 95 * second, yes, null, ""}, row{"two", 200 * second, yes, null, ""}, row{"over", 200 * second, yes, null, ""},
		row{"over", 201 * second, no, null, ""}), Observation{}), "one:inactive>firing@95 two:inactive>firing@200 over:inactive>firing@200 over:firing>resolved@201")
	s.Expire(700 * second)
	expect(t, s.Advance(700*second), "one:firing>firing@700")
	_, changed := act(t, s, Action{Do: DoUnsilence, Silence: 2}, 800*second)
	expect(t, changed, "two:firing>firing@800")
	s.Attach(detached{}, detachedFeatures)
	act(t, s, Action{Do: DoSilence, Match: []string{"k=before"}, For: 600 * second}, 900*second)
	s.Expire(1500 * second)
	expect(t, s.takeTransitions(), "before:firing>firing@1500")
}

// TestSilencesThatOverlap: what begins during one silence, and is silenced by the next one when that ends, is reported when all are over.
func TestSilencesThatOverlap(t *testing.T) {
	s := newSet(t, testRule())
	silence := Action{Do: DoSilence, Match: []string{"alertname=AtCapacity"}, For: 600 * second}
	at := int64(1_700_000_000) * second
	act(t, s, silence, at)
	expect(t, s.Observe(0, rowsOf(row{"a", at + 60*second, yes, null, ""}), Observation{}), "a:inactive>firing@1700000060")
	act(t, s, silence, at+300*second)
	act(t, s, silence, at+800*second)
	for _, end := range []int64{600, 900} {
		s.Expire(at + end*second)
		expect(t, s.takeTransitions(), "")
	}
	s.Expire(at + 1400*second)
	expect(t, s.takeTransitions(), "a:firing>firing@1700001400")
}

// TestSilencesBesideAReader: whoever looks at the alerts while somebody silences them sees them as they were. After a restart
// an alert without a value has no texts yet.
func TestSilencesBesideAReader(t *testing.T) {
	r := testRule()
	r.Value, r.Annotations = "", nil
	s := newSet(t, r)
	s.Observe(0, rowsOf(row{"a", 0, yes, null, ""}), Observation{})
	s, err := DecodeSet(s.Encode(nil), Options{})
	if err != nil {
		t.Fatal(err)
	}
	v := s.ReadView(noLock{})
	if done, _ := act(t, s, Action{Do: DoSilence, Match: []string{"k=a"}, For: second}, second); done == "" {
		t.Error("nothing was silenced")
	}
	s.Expire(10 * second)
	if a := v.Active(); len(a) != 1 || a[0].Silenced != nil {
		t.Errorf("%+v", a)
	}
	v.Release()
}

func TestASilenceStartsLater(t *testing.T) {
	s := &scene{t: t}
	s.run("rule")
	s.run("0 read 70")
	sent := Action{Do: DoSilence, Match: []string{"k=d"}, From: s.time("100"), For: 50 * second}
	_, _, err := s.set.Act(ReadAction(codec.NewReader(sent.Append(nil), "action")), s.now)
	s.must(err)
	for i, at := range []string{"99", "100", "149", "150"} {
		s.run(at + " tick")
		s.set.Expire(s.now)
		if silenced := s.set.Active()[0].Silenced != nil; silenced != (i == 1 || i == 2) {
			t.Errorf("second %s: silenced is %v", at, silenced)
		}
	}
}

func TestASilenceFollowsARenamedRule(t *testing.T) {
	for _, match := range []string{"alertname=A", "alertname=~A|B", "id="} {
		s := &scene{t: t}
		s.run("rule")
		s.run("0 read 70")
		if match == "id=" {
			match += s.set.Active()[0].ID
		}
		act(t, s.set, Action{Do: DoSilence, Match: []string{match}, For: 50 * second}, s.now)
		s.run("1 rename")
		if a := s.set.Active()[0]; a.Rule != "A2" || a.Silenced == nil {
			t.Errorf("%s: %+v", match, a)
		}
	}
}
