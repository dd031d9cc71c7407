package alert

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/column/codec"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// The values of Action.Do that a user can request.
const (
	DoSilence   = "silence"   // suppress the notifications of matching alerts for a while
	DoUnsilence = "unsilence" // end a silence now
	DoAck       = "ack"       // acknowledge: no reminders are sent until the alert starts again
	DoUnack     = "unack"     // withdraw the acknowledgement
	DoClose     = "close"     // end the alert now; the next reading for which expr is true starts it again
)

// DoRepeat reports a firing alert again, and withdraws its acknowledgement. Only the leader issues it, so Check refuses
// it.
const DoRepeat = "repeat"

// Action is a request to silence, acknowledge or close alerts, or to undo a silence or an acknowledgement.
type Action struct {
	Do      string
	Match   []string // see ParseMatchers; id also selects a single alert by its ID
	Silence uint64   // the ID of the silence that DoUnsilence ends

	// From and Until are the start and end of a new silence, in µs. If From is 0, the silence starts now. If Until is
	// 0, it lasts for the duration For.
	From  int64
	Until int64
	For   int64 // µs

	By, Why string // the user, and the reason that the user gave
}

// Limits of silences and actions.
const (
	MaxSilences   = 1000
	MaxSilence    = 366 * 86400 * 1_000_000 // µs
	maxConditions = 32
	maxCondition  = 256 // bytes
	maxWhy        = 1 << 10

	alertIDMatcher = "id"

	// lateReading (µs) is how long before a silence an alert may have fired and still have been detected only after the
	// silence began.
	lateReading = 60 * 1_000_000
)

// Check validates the action as far as that is possible without the alerts, and returns its parsed matchers.
func (c *Action) Check() (Matchers, error) {
	if c.From != 0 && c.Do != DoSilence {
		return nil, errors.New("only a silence can have a start")
	}
	if c.Do == DoUnsilence {
		return nil, nil
	}

	if !slices.Contains([]string{DoSilence, DoAck, DoUnack, DoClose}, c.Do) {
		return nil, fmt.Errorf("%q is nothing that can be done about alerts: %s, %s, %s, %s or %s",
			c.Do, DoSilence, DoUnsilence, DoAck, DoUnack, DoClose)
	}

	if len(c.Match) == 0 || len(c.Match) > maxConditions {
		return nil, fmt.Errorf("say which alerts, with 1 to %d conditions such as %s=BusFull or bus_id=b1", maxConditions, RuleLabel)
	}
	if len(c.Why) > maxWhy {
		return nil, fmt.Errorf("the reason has %d bytes, at most %d are kept", len(c.Why), maxWhy)
	}
	for _, s := range c.Match {
		if len(s) > maxCondition {
			return nil, fmt.Errorf("a condition has %d bytes, at most %d are allowed", len(s), maxCondition)
		}
	}

	return ParseMatchers(c.Match...)
}

// Silence keeps the alerts that match from notifying people.
type Silence struct {
	ID           uint64
	Match        Matchers
	Since, Until int64 // µs, by the cluster's clock
	By, Why      string
	Scheduled    bool // it has not started yet
}

// Silences lists the silences that are in force or scheduled.
type Silences []Silence

// Of returns the silence that covers an alert and ends last, or nil.
func (l Silences) Of(id, group, rule string, labels []Label, features feature.Set) (found *Silence) {
	for i := range l {
		longer := found == nil || l[i].Until > found.Until
		if longer && !l[i].Scheduled && l[i].Match.matchAlert(id, group, rule, labels, features) {
			found = &l[i]
		}
	}
	return found
}

// matchAlert is Match for the matchers of an action. The name id stands for the alert's ID in a matcher that spells that
// ID out, and otherwise for a label, such as a device key. So id=~"b.*" does not select the IDs that begin with b.
func (ms Matchers) matchAlert(id, group, rule string, labels []Label, features feature.Set) bool {
	withID := append(slices.Clip(labels), Label{alertIDMatcher, id})
	return !slices.ContainsFunc(ms, func(m Matcher) bool {
		if features.Has(feature.IDLabels) && !strings.Contains(m.Value, id) {
			return !Matchers{m}.Match(group, rule, labels)
		}
		return !Matchers{m}.Match(group, rule, withID)
	})
}

// Ack records who has acknowledged an alert, why and when.
type Ack struct {
	By, Why string
	At      int64 // µs
}

// Silences returns the silences that are in force or scheduled. The returned slice is never modified.
func (s *Set) Silences() Silences { return s.silences }

// Expire starts the silences whose time has come, and ends those whose time is over.
func (s *Set) Expire(now int64) {
	for i, x := range s.silences {
		if x.Scheduled && x.Since <= now {
			s.silences = slices.Clone(s.silences)
			s.silences[i].Scheduled = false
		}
	}
	s.unsilence(func(x Silence) bool { return x.Until <= now }, now)
}

// unsilence ends the silences for which ends returns true, and returns their number. Alerts that still fire and that no
// other silence covers are reported again, because nobody may have been notified. Without feature.NoData, this applies
// only to alerts that changed during the silence.
func (s *Set) unsilence(ends func(Silence) bool, now int64) (n int) {
	if !slices.ContainsFunc(s.silences, ends) {
		return 0
	}

	was, reportsAll := s.silences, s.features.Has(feature.NoData)
	s.silences = slices.DeleteFunc(slices.Clone(was), ends)

	for _, x := range was {
		if !ends(x) {
			continue
		}
		n++
		if x.Scheduled {
			continue
		}

		s.eachMatching(x.Match, func(r *ruleState, k int32) {
			key := &r.keys[k]
			labels, _ := r.def.expand(r.packed[k], r.peekTexts(k), s.templateLimits(), false)
			acknowledged := r.peekTexts(k).ack != nil && s.features.Has(feature.AlertDefaults)
			needsReport := !acknowledged && (reportsAll || key.At() >= x.Since-lateReading)
			silenced := s.silences.Of(r.def.id(r.packed[k]), r.def.Group, r.def.Name, labels, s.features) != nil
			if key.Emitted() != pending && needsReport && !silenced {
				r.update(k, func(a instance) { a.report(now, "the silence ended") })
			}
		})
	}
	return n
}

// Act performs an action. It returns a confirmation for the user, and the transitions that the action caused.
func (s *Set) Act(c Action, now int64) (done string, changed []Transition, err error) {
	if c.From != 0 && !s.features.Has(feature.LaterSilences) {
		return "", nil, errors.New("a silence with a start needs feature level 6: finish the upgrade of all nodes")
	}
	if c.Do == DoRepeat && s.features.Has(feature.FurtherDevices) {
		return s.reportAgain(c, now)
	}

	match, err := c.Check()
	if err == nil {
		err = s.checkRuleNames(match)
	}
	if err != nil {
		return "", nil, err
	}

	switch c.Do {
	case DoSilence:
		done, err = s.silence(c, match, now)
		return done, nil, err
	case DoUnsilence:
		if s.unsilence(func(x Silence) bool { return x.ID == c.Silence }, now) == 0 {
			return "", nil, errcode.Errorf(errcode.NotFound, "there is no silence %d; it may be over", c.Silence)
		}
		return fmt.Sprintf("silence %d ended", c.Silence), s.takeTransitions(), nil
	}

	n := s.eachMatching(match, func(r *ruleState, k int32) {
		r.update(k, func(a instance) { a.act(&c, now) })
	})
	if n == 0 {
		return "", nil, errcode.Errorf(errcode.NotFound, "no alert that is pending, firing or without data matches %s", match)
	}

	verb := map[string]string{DoAck: "acknowledged ", DoUnack: "not acknowledged any more: ", DoClose: "closed "}[c.Do]
	return verb + formatAlertCount(n), s.takeTransitions(), nil
}

// reportAgain performs DoRepeat.
func (s *Set) reportAgain(c Action, now int64) (done string, changed []Transition, err error) {
	match, err := ParseMatchers(c.Match...)
	if err != nil {
		return "", nil, err
	}

	n := s.eachMatching(match, func(r *ruleState, k int32) {
		if r.keys[k].Emitted() == firing {
			r.update(k, func(a instance) {
				a.texts().ack = nil
				a.report(now, c.Why)
			})
		}
	})
	return "repeated " + formatAlertCount(n), s.takeTransitions(), nil
}

// act acknowledges, unacknowledges or closes one alert.
func (a instance) act(c *Action, now int64) {
	switch c.Do {
	case DoAck:
		// The first acknowledgement says who took the alert on, and when.
		if tx := a.texts(); tx.ack == nil || !a.rule.features().Has(feature.AlertDefaults) {
			tx.ack = &Ack{By: c.By, Why: c.Why, At: now}
		}
	case DoUnack:
		a.texts().ack = nil
	case DoClose:
		why := "closed by " + c.By
		if c.Why != "" {
			why += ": " + c.Why
		}
		a.end(now, why)
		a.cutOff(now)
	}
}

// checkRuleNames returns an error if an equality matcher names a rule that does not exist.
func (s *Set) checkRuleNames(match Matchers) error {
	for _, m := range match {
		if m.Name != RuleLabel || m.Op != "=" || slices.ContainsFunc(s.rules, func(r *ruleState) bool { return r.def.Name == m.Value }) {
			continue
		}
		names := lists.Map(s.rules, func(r *ruleState) string { return r.def.Name })
		slices.Sort(names)
		return errcode.Errorf(errcode.NotFound, "there is no rule %s; there are: %s", m.Value, strings.Join(slices.Compact(names), ", "))
	}
	return nil
}

func formatAlertCount(n int) string {
	if n == 1 {
		return "1 alert"
	}
	return strconv.Itoa(n) + " alerts"
}

// silence validates and adds the silence that an action describes. It returns a confirmation for the user.
func (s *Set) silence(c Action, match Matchers, now int64) (string, error) {
	x := Silence{ID: s.lastSilence + 1, Match: match, Since: max(now, c.From), Until: c.Until, By: c.By, Why: c.Why}
	x.Scheduled = x.Since > now
	if x.Until == 0 {
		x.Until = later(cmp.Or(c.From, now), c.For)
	}

	switch {
	case x.Until <= now:
		return "", fmt.Errorf("the silence would be over already: it is %s", text.Timestamp(now))
	case x.Until <= x.Since:
		return "", fmt.Errorf("the silence would end before it starts, at %s", text.Timestamp(x.Since))
	case x.Since-now > MaxSilence:
		return "", fmt.Errorf("a silence starts within %s", formatDuration(MaxSilence))
	case x.Until-x.Since > MaxSilence:
		return "", fmt.Errorf("a silence lasts at most %s", formatDuration(MaxSilence))
	case len(s.silences) >= MaxSilences:
		return "", fmt.Errorf("there are %d silences already (MaxSilences); end some", len(s.silences))
	}

	s.lastSilence = x.ID
	s.silences = append(slices.Clone(s.silences), x)

	if x.Scheduled {
		return fmt.Sprintf("silence %d from %s until %s", x.ID, text.Timestamp(x.Since), text.Timestamp(x.Until)), nil
	}
	n := s.eachMatching(match, func(*ruleState, int32) {})
	return fmt.Sprintf("silence %d until %s, of %s now", x.ID, text.Timestamp(x.Until), formatAlertCount(n)), nil
}

// eachMatching calls f for every matching alert that is pending, firing or without data, and returns their number.
func (s *Set) eachMatching(match Matchers, f func(r *ruleState, k int32)) (n int) {
	for _, r := range s.rules {
		for k := range r.keys {
			if r.keys[k].Over() {
				continue
			}

			labels, _ := r.def.expand(r.packed[k], r.peekTexts(int32(k)), s.templateLimits(), false)
			if match.matchAlert(r.def.id(r.packed[k]), r.def.Group, r.def.Name, labels, s.features) {
				f(r, int32(k))
				n++
			}
		}
	}
	return n
}

// fields encodes or decodes an action. From is an optional last field, which is written only if it is set.
func (c *Action) fields(f *codec.Fields) {
	f.Pass(&c.Do, &c.By, &c.Why, &c.Match, &c.Silence, &c.Until, &c.For)
	if c.From != 0 || (f.R != nil && f.R.Left() > 0) {
		f.Pass(&c.From)
	}
}

// Append appends the encoding of the action to dst, for ReadAction.
func (c *Action) Append(dst []byte) []byte { return codec.Appended(dst, c.fields) }

// ReadAction reads what Append wrote.
func ReadAction(r *codec.Reader) (c Action) {
	c.fields(&codec.Fields{R: r})
	return c
}

// fields encodes or decodes the silences and last, the highest ID assigned so far. Matchers are stored as text.
func (l *Silences) fields(f *codec.Fields, last *uint64, version byte) {
	f.Pass(last)
	codec.List(f, (*[]Silence)(l), func(x *Silence) {
		match := lists.Map(x.Match, func(m Matcher) string { return Matchers{m}.String() })
		if version >= 6 {
			f.Pass(&x.Scheduled)
		}
		f.Pass(&x.ID, &x.By, &x.Why, &x.Since, &x.Until, &match)

		if f.R == nil {
			return
		}
		var err error
		if x.Match, err = ParseMatchers(match...); err != nil {
			f.R.Fail("a silence: %v", err)
		}
	})
}
