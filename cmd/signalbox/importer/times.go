package importer

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/internal/civil"
	"signalbox/internal/zone"
)

// unixTime matches Unix times in seconds from 1973 on, and in ms, µs or ns from 2001 on. Numbers of other lengths may
// be dates, such as 202612231405.
var unixTime = regexp.MustCompile(`^(\d{9,10}(\.\d*)?|\d{13}|\d{16}|\d{19})$`)

// fromUnix writes a Unix time as RFC 3339, and leaves any other text as it is.
func fromUnix(s string) string {
	// Testing for a dash first avoids the regular expression for dates such as 2026-01-31.
	if (len(s) > 4 && s[4] == '-') || !unixTime.MatchString(s) {
		return s
	}

	whole, fraction, _ := strings.Cut(s, ".")
	n, err := strconv.ParseInt(whole, 10, 64)
	if err != nil {
		return s
	}

	// Only a time in seconds has decimals. Pad or cut them to the six digits of the microseconds.
	decimals, _ := strconv.ParseInt((fraction + "000000")[:6], 10, 64)
	perSecond := civil.UnixUnit(n)
	return text.Timestamp(n/perSecond*civil.Second + n%perSecond*civil.Second/perSecond + decimals)
}

// lacksZone reports whether a timestamp, as CAST reads it, has no offset or zone name.
func lacksZone(s string) bool {
	s = strings.TrimSpace(s)
	at := strings.IndexAny(s, "T ")
	return at < 0 || strings.Trim(s[at+1:], "0123456789:.") == ""
}

// findZone reads the name of a zone, or a fixed offset such as -08:00. It returns nil for anything else.
func findZone(name string) *time.Location {
	for _, layout := range []string{"-07:00", "-0700", "-07"} {
		if t, err := time.Parse(layout, name); err == nil {
			_, offset := t.Zone()
			return time.FixedZone("UTC"+t.Format("-07:00"), offset)
		}
	}
	found, _ := zone.Find(name)
	return found
}

// localTimes converts wall-clock times, which have no zone, to UTC.
//
// When summer time ends, an hour repeats, and the order of a device's rows decides which occurrence is meant. For
// example, if 02:00 to 03:00 repeats and the rows have 02:00, 02:30, 02:00, 02:30, then the last two are the second
// occurrence. In a file that lists the newest rows first, the first two are.
type localTimes struct {
	zone     *time.Location      // nil means UTC
	marked   []bool              // by column: whether the current row has a wall-clock time
	previous map[string]position // by encoded device key, for the current file

	// count is the number of event times without a zone. repeated is how many of them lie in the hour that repeats when
	// summer time ends.
	count, repeated int64
}

// position describes how far the rows of a device have advanced in event time.
type position struct {
	at               int64 // the last event time, µs
	descending       bool  // the rows have entered the repeated hour from its end
	step             int64 // distance from the previous event time, or 0 if unknown
	rows, rowsBefore int   // number of rows with this time, and with the previous time
}

// continues reports whether a row that repeats the last wall-clock time belongs to the same instant, rather than to the
// other occurrence of that time, which is shift away. That is so if the reporting interval is shorter than shift. In
// hourly data, it is so only until this instant has as many rows as the previous one.
func (p position) continues(shift int64) bool {
	return (p.step > 0 && p.step < shift) || p.rows < p.rowsBefore
}

// next returns the position after a row with the event time at.
func (p position) next(at int64) position {
	if at == p.at {
		p.rows++
		return p
	}
	return position{at: at, descending: p.descending, step: max(at-p.at, p.at-at), rows: 1, rowsBefore: p.rows}
}

// convert changes the marked wall-clock times in row to UTC, and clears the marks. It fails for a time that the clocks
// skipped.
func (l *localTimes) convert(row []column.Datum, eventTime int, device []byte) error {
	defer clear(l.marked)
	for i, marked := range l.marked {
		if !marked || row[i].Null {
			continue
		}
		if i == eventTime {
			l.count++
		}
		if l.zone == nil {
			continue
		}

		wall, fraction := civil.FloorDivMod(row[i].I, civil.Second)
		first := zone.Moment(l.zone, wall)
		if first+zone.Offset(l.zone, first) != wall {
			return fmt.Errorf("%s does not exist in %s, where clocks skipped it; check --time-zone",
				time.Unix(wall, 0).UTC().Format(time.DateTime), l.zone)
		}

		row[i].I = first*civil.Second + fraction
		if i == eventTime {
			row[i].I = l.choose(device, row[i].I, zone.Again(l.zone, wall)*civil.Second+fraction)
		}
	}
	return nil
}

// choose returns the instant that continues the order of the device's rows. first and second are the two instants that
// a wall-clock time can mean. They differ only in the repeated hour.
func (l *localTimes) choose(device []byte, first, second int64) int64 {
	p, known := l.previous[string(device)]
	at := first
	if first != second {
		l.repeated++

		// The direction is decided when the rows enter the repeated hour.
		if outside := p.at > second+(second-first) || !l.ambiguous(p.at); outside {
			p.descending = p.at > second
		}

		switch {
		case (p.at == first || p.at == second) && p.continues(second-first):
			// The row has the same wall-clock time as the previous one, and belongs to the same instant.
			at = p.at
		case p.descending && second < p.at, !p.descending && first <= p.at:
			// Descending rows take the second occurrence as long as it lies before the previous row. Ascending rows
			// take it once the first would not be later than the previous row.
			at = second
		}
	}

	if known || len(l.previous) < maxDevices {
		l.previous[string(device)] = p.next(at)
	}
	return at
}

// ambiguous reports whether the wall-clock time of an instant occurs twice.
func (l *localTimes) ambiguous(at int64) bool {
	wall := at/civil.Second + zone.Offset(l.zone, at/civil.Second)
	return zone.Moment(l.zone, wall) != zone.Again(l.zone, wall)
}

func (l *localTimes) String() string {
	switch {
	case l.count == 0:
		return "UTC, or with the zone that each value has"
	case l.zone == nil:
		return "without a zone, read as UTC; --time-zone names another"
	case l.repeated > 0:
		return fmt.Sprintf("read as %s; %d in a repeated hour are placed by the order of rows", l.zone, l.repeated)
	}
	return "read as " + l.zone.String()
}
