package discover

import (
	"cmp"
	"fmt"
	"slices"

	"signalbox/edge/decode"
	"signalbox/engine"
)

// checkInput is what the checks know about one stream.
type checkInput struct {
	stream     *stream
	readings   *evidence
	engine     *engine.Engine // after the trial run
	faults     []decode.Fault
	unreadable []string // paths of timestamps that the clock stage has reported
	userKey    bool     // the user chose the key
}

// Check is one kind of finding. Earlier stages report under the same names what only they can see.
type Check struct {
	Name      CheckName
	Doc       string
	detectors []detector
}

type detector func(*checkInput) ([]Finding, error)

// allChecks lists the checks, the most severe first. docs/discover-reference.md is generated from it.
var allChecks = []Check{
	{ValueLost, "A value in the messages reaches no column, or a reading is rejected.",
		[]detector{every((*stream).unfilled, (*stream).namedTwice, (*stream).falseHeading, typeConflict)}},
	{DevicesShareRow, "Readings in one row contradict each other, so the key probably lacks a column.",
		[]detector{sharedRow, every((*stream).rareKind)}},
	{KeyUnproven, "A key column may be a state or a message ID, so one device would get several rows.",
		[]detector{unprovenKey}},
	{TimeField, "The event time may come from the wrong field, or cannot be parsed.",
		[]detector{unusedTime}},
	{TimeZone, "A timestamp has no zone, or its day and month are ambiguous.", nil},
	{TimeStalled, "Timestamps are old or do not advance, so the latest value is unknown.",
		[]detector{every((*stream).stands, (*stream).onlyKept), noteRowless}},
	{UndecodedBytes, "Measurements seem to be inside binary data, or its format was guessed.",
		[]detector{every((*stream).undecoded, (*stream).inTwoRegisters, (*stream).inHex)}},
	{NumbersInText, "Numbers remain inside a string, or were extracted by a guessed pattern.",
		[]detector{every((*stream).buried, (*stream).takenApart)}},
	{NumberFormat, "A decimal separator or leading zeros can be read in two ways.",
		[]detector{every((*stream).withZeros, (*stream).asDecimal)}},
	{ScaleUnknown, "A scale or sign was guessed, or numbers are implausible without one.",
		[]detector{every((*stream).inPartsNotes, (*stream).scales, (*stream).signs, (*stream).signsApart)}},
	{MixedUnits, "One column receives values in different units.",
		[]detector{every((*stream).leaps, (*stream).otherScales, (*stream).inSeveralUnits, (*stream).mixed)}},
	{NoValueMarker, "A sentinel such as -127, or a quality flag, seems to mark a missing value.",
		[]detector{every((*stream).strays), noteDistrusted}},
	{DevicesInColumns, "Several columns look like one measurement of different devices.",
		[]detector{every((*stream).inColumns, (*stream).sameColumns, (*stream).twoPlaces)}},
	{StaleValue, "A field is sometimes null or absent, so its row may keep an outdated value.",
		[]detector{every((*stream).keptOverNull, (*stream).zerosLeftOut)}},
	{UnnamedColumns, "The messages do not say what a value measures, or its name was guessed.",
		[]detector{every((*stream).nameless)}},
	{AlertCoverage, "An alert is disabled, will fire at once, or does not cover every value.",
		[]detector{every((*stream).raisedAlarms, (*stream).comesLate, (*stream).unfollowed), noteUnmeasured}},
}

// runChecks runs all checks on one stream.
func runChecks(in *checkInput) (out report, err error) {
	for _, c := range allChecks {
		for _, detect := range c.detectors {
			list, err := detect(in)
			if err != nil {
				return nil, fmt.Errorf("check %s: %w", c.Name, err)
			}
			for _, f := range list {
				f.Check, f.Stream = c.Name, in.stream.name
				out.add(f)
			}
		}
	}
	return out, nil
}

// bySeverity orders findings as their checks are listed.
func bySeverity(x, y Finding) int {
	index := func(f Finding) int {
		return slices.IndexFunc(allChecks, func(c Check) bool { return c.Name == f.Check })
	}
	return index(x) - index(y)
}

// every combines detectors that need only the readings.
func every(list ...func(*stream, *evidence) []Finding) detector {
	return func(in *checkInput) (out []Finding, _ error) {
		for _, detect := range list {
			out = append(out, detect(in.stream, in.readings)...)
		}
		return out, nil
	}
}

func oneFinding(format string, args ...any) []Finding { return []Finding{findingf(format, args...)} }

func typeConflict(s *stream, _ *evidence) []Finding {
	if s.conflict == nil {
		return nil
	}
	return oneFinding("%v", s.conflict)
}

func sharedRow(in *checkInput) ([]Finding, error) {
	s, e := in.stream, in.readings
	key := s.keyPlaces()
	by := e.by(key)
	if in.userKey {
		return keyFinding(s, s.withoutKey(e), s.hidden(e, key), s.swings(e, by), s.bursts(e, by, true), s.comesRound(e)), nil
	}
	return keyFinding(s, s.hidden(e, key), s.missing(e, key), s.swings(e, by), s.bursts(e, by, false), s.comesRound(e)), nil
}

func unprovenKey(in *checkInput) ([]Finding, error) {
	if in.userKey {
		return nil, nil
	}
	s, e, key := in.stream, in.readings, in.stream.keyPlaces()
	return keyFinding(s, s.unproved(e, key), s.apart(e, key), s.comeAndGo(e, key)), nil
}

// keyFinding reports the first of some objections to the key that is not empty.
func keyFinding(s *stream, objections ...string) []Finding {
	first := cmp.Or(objections...)
	if first == "" {
		return nil
	}
	return oneFinding("%s: %s. The key is now %s", s.name, first, columnsOverride("--key", s.name, s.keys()).String())
}

func unusedTime(in *checkInput) ([]Finding, error) {
	out := in.stream.aside(in.readings, in.unreadable)
	if out == nil {
		out = in.stream.timesBeside(in.readings)
	}
	return append(out, in.stream.untimed(in.faults)...), nil
}

// observation is a number that was taken as sent. That is usually right, so it goes on the card and is no finding.
type observation struct {
	text string
	fix  fmt.Stringer // a Setting, if one applies
}
