// Package zonetest is a slow reference implementation of local time, for tests only. It parses the files of the time
// zone database itself, and lists every change of offset until 2101 by checking one day after another.
//
// It shares no code with package time or package zone, so that tests can compare them with it.
package zonetest

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

const (
	day     = 86_400
	last    = 4_133_980_800 // 2101-01-01
	version = '2'
)

// Zone is the history of the UTC offsets of one place.
type Zone struct {
	Name    string
	Changes []Change // in ascending order; the first one holds from the distant past
}

// Change is the moment at which a new UTC offset takes effect.
type Change struct {
	At     int64 // s since 1970
	Offset int64 // s
}

// Read returns the zones of zip archives, sorted by name. The first archive that has a name wins, so archives of
// differences must come before the full one. An empty file means that the zone does not exist.
func Read(archives ...[]byte) ([]*Zone, error) {
	var out []*Zone
	seen := map[string]bool{}
	for _, archive := range archives {
		z, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
		if err != nil {
			return nil, err
		}
		for _, f := range z.File {
			if seen[f.Name] {
				continue
			}
			seen[f.Name] = true

			r, err := f.Open()
			if err != nil {
				return nil, err
			}
			data, err := io.ReadAll(r)
			if err != nil {
				return nil, err
			}
			if len(data) == 0 {
				continue
			}

			changes, err := parse(data)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", f.Name, err)
			}
			out = append(out, &Zone{f.Name, changes})
		}
	}

	slices.SortFunc(out, func(a, b *Zone) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// parse reads a TZif file (RFC 8536). The file has a part with 32-bit times, which is skipped, a part with 64-bit
// times, and a rule for all later years.
func parse(data []byte) ([]Change, error) {
	// These are the indexes of the six counts in a header.
	const (
		utIndicators = iota
		standardIndicators
		leapSeconds
		transitions
		localTypes
		nameBytes
	)
	const headerBytes = 44

	// Advance part to the data after the second header. size is the number of bytes in a time.
	part := data
	size := 4
	var n [6]int
	for {
		if len(part) < headerBytes || string(part[:4]) != "TZif" || part[4] < version {
			return nil, fmt.Errorf("no TZif file of version 2")
		}
		for i := range n {
			n[i] = int(binary.BigEndian.Uint32(part[20+4*i:]))
		}
		part = part[headerBytes:]
		if size == 8 {
			break
		}
		part = part[n[transitions]*5+n[localTypes]*6+n[nameBytes]+n[leapSeconds]*8+n[standardIndicators]+n[utIndicators]:]
		size = 8
	}

	// Each transition has a time and the index of a local time type, which starts with its offset.
	times := part
	kinds := part[n[transitions]*8:]
	types := part[n[transitions]*9:]
	offset := func(i int) int64 { return int64(int32(binary.BigEndian.Uint32(types[6*i:]))) }
	out := []Change{{-1 << 62, offset(0)}}
	for i := range n[transitions] {
		out = append(out, Change{int64(binary.BigEndian.Uint64(times[8*i:])), offset(int(kinds[i]))})
	}

	footer := types[n[localTypes]*6+n[nameBytes]+n[leapSeconds]*12+n[standardIndicators]+n[utIndicators]:]
	rule := strings.Trim(string(footer), "\n")
	return appendRuleChanges(out, rule)
}

// appendRuleChanges appends the changes that follow from a POSIX TZ rule, such as EET-2EEST,M3.5.0/3,M10.5.0/4. The
// offsets in such a rule count westwards, so their sign is the opposite of Change.Offset.
func appendRuleChanges(out []Change, rule string) ([]Change, error) {
	names, dates, summer := strings.Cut(rule, ",")
	standard, rest := clock(skipAbbreviation(names))
	if !summer {
		if rule != "" && out[len(out)-1].Offset != -standard {
			return nil, fmt.Errorf("the rule %s is not what the last change says", rule)
		}
		return out, nil
	}

	saving := standard - 3600
	rest = skipAbbreviation(rest)
	if rest != "" {
		saving, _ = clock(rest)
	}

	first, second, _ := strings.Cut(dates, ",")
	begin := parseDate(first)
	end := parseDate(second)
	from := out[len(out)-1].At
	var found []Change
	for d := int64(-1); d*day < last; d++ { // days since 1970
		if begin.is(d) {
			found = append(found, Change{d*day + begin.at + standard, -saving})
		}
		if end.is(d) {
			found = append(found, Change{d*day + end.at + saving, -standard})
		}
	}

	slices.SortStableFunc(found, func(a, b Change) int { return int(max(-1, min(1, a.At-b.At))) })
	for _, c := range found {
		if c.At > from {
			out = append(out, c)
		}
	}
	return out, nil
}

// skipAbbreviation returns s without the zone abbreviation at its start, which is either letters or anything in <>.
func skipAbbreviation(s string) string {
	if strings.HasPrefix(s, "<") {
		return s[strings.Index(s, ">")+1:]
	}
	return strings.TrimLeft(s, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz")
}

// clock parses a time such as -3, 12:45 or 167:00:00 from the start of s, in seconds.
func clock(s string) (sec int64, rest string) {
	sign := int64(1)
	if s != "" && (s[0] == '-' || s[0] == '+') {
		if s[0] == '-' {
			sign = -1
		}
		s = s[1:]
	}

	for unit := int64(3600); ; unit /= 60 {
		i := 0
		for i < len(s) && s[i] >= '0' && s[i] <= '9' {
			i++
		}
		v, _ := strconv.ParseInt(s[:i], 10, 64)
		sec += v * unit
		s = s[i:]
		if s == "" || s[0] != ':' {
			return sign * sec, s
		}
		s = s[1:]
	}
}

// date is the part of a rule that says when the offset changes. For example, M3.5.0/3 is the last Sunday of March at
// 03:00.
type date struct {
	// kind says what f holds. With 'M', it is the month, the week (5 for the last) and the weekday. With 'J', it is a
	// day of the year from 1, where 29 February is not counted. With 0, it is a day of the year from 0.
	kind byte
	f    [3]int
	at   int64 // the local time of day, in seconds
}

func parseDate(rule string) date {
	text, time, set := strings.Cut(rule, "/")
	d := date{at: 7200}
	if set {
		d.at, _ = clock(time)
	}
	if text[0] == 'M' || text[0] == 'J' {
		d.kind = text[0]
		text = text[1:]
	}
	for i, s := range strings.Split(text, ".") {
		d.f[i], _ = strconv.Atoi(s)
	}
	return d
}

// is reports whether r falls on day d, counted from 1970-01-01.
func (r date) is(d int64) bool {
	year, month, dom, doy := Date(d)
	switch r.kind {
	case 'M':
		weekday := int(((d+4)%7 + 7) % 7)
		inWeek := (dom-1)/7+1 == r.f[1] || (r.f[1] == 5 && dom+7 > length(year, month))
		return month == r.f[0] && weekday == r.f[2] && inWeek
	case 'J':
		if leap(year) && month > 2 {
			doy--
		}
		return doy == r.f[0] && (month != 2 || dom != 29)
	}
	return doy == r.f[0]+1
}

func leap(y int) bool { return y%400 == 0 || (y%4 == 0 && y%100 != 0) }

func length(y, m int) int {
	if m == 2 && leap(y) {
		return 29
	}
	return [...]int{31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31}[m-1]
}

// dates lists every day from 1969 to 2103 as its year, month, day of the month and day of the year.
var dates = func() (out [][4]int) {
	for y := 1969; y <= 2103; y++ {
		n := 0
		for m := 1; m <= 12; m++ {
			for d := 1; d <= length(y, m); d++ {
				n++
				out = append(out, [4]int{y, m, d, n})
			}
		}
	}
	return out
}()

// Date returns the date of day d, counted from 1970-01-01. It supports the years from 1969 to 2103.
func Date(d int64) (year, month, day, ofYear int) {
	x := dates[d+365]
	return x[0], x[1], x[2], x[3]
}

// Offset returns by how many seconds the zone is ahead of UTC at a Unix time.
func (z *Zone) Offset(at int64) int64 {
	i := len(z.Changes) - 1
	for z.Changes[i].At > at {
		i--
	}
	return z.Changes[i].Offset
}

// Moments returns the Unix times, none to two, at which clocks show the local time wall, counted as if it were UTC. If
// the local time never occurs, between is the change that skips it.
func (z *Zone) Moments(wall int64) (at []int64, between Change) {
	for i, c := range z.Changes {
		t := wall - c.Offset
		if t >= c.At && (i+1 == len(z.Changes) || t < z.Changes[i+1].At) {
			at = append(at, t)
		}
		if i > 0 && t < c.At && wall-z.Changes[i-1].Offset >= c.At {
			between = c
		}
	}
	return at, between
}
