package importer

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/text"
	"signalbox/internal/lists"
)

// crowdingThreshold is the number of different readings with the same device and time that triggers a warning. Two are
// common, as in the hour that repeats when summer time ends, so pairs trigger the warning only if they make up most of
// the rows.
const crowdingThreshold = 3

// crowding finds devices that have several different readings at one time in one file. That usually means that the time
// of day, or the device, is in a column that was not read. Readings that differ in a label, such as a channel, are
// counted separately.
type crowding struct {
	repeats int64          // readings beyond the first of their device and time
	most    int            // size of the largest group with the same device and time
	example []column.Datum // a reading of that group

	// These maps cover only the current timestamp.
	counts map[xxh3.Uint128]int  // different readings, by hash of file, device and labels
	seen   map[xxh3.Uint128]bool // hashes of the records, to skip exact duplicates
}

func (m *Import) findCrowding(ctx context.Context) error {
	if !m.hasTables {
		return nil
	}

	c := &m.crowding
	c.counts = map[xxh3.Uint128]int{}
	c.seen = map[xxh3.Uint128]bool{}
	identifying := slices.Concat(m.found.key, m.found.labels)
	return m.sorted.each(func(records [][]byte) error {
		if len(records) > 1 {
			c.observe(m.schema, identifying, records)
		}
		return ctx.Err()
	})
}

// observe counts the records of one timestamp. It ignores line protocol and stored readings.
func (c *crowding) observe(schema *column.Schema, identifying []int, records [][]byte) {
	clear(c.counts)
	clear(c.seen)

	row := make([]column.Datum, len(schema.Fields))
	var identity []byte
	for _, record := range records {
		r := codec.NewReader(record, "record")
		content := xxh3.Hash128(record)
		source, _ := r.Uvarint(), r.Uvarint()
		if source < firstFile || c.seen[content] {
			continue
		}
		c.seen[content] = true

		for i, f := range schema.Fields {
			row[i] = r.Value(f.Type)
		}
		identity = identity[:0]
		for _, i := range identifying {
			identity = codec.AppendValue(identity, schema.Fields[i].Type, row[i])
		}

		device := xxh3.Hash128Seed(identity, source)
		c.counts[device]++
		n := c.counts[device]
		if n > 1 {
			c.repeats++
		}
		if n > max(c.most, 1) {
			c.most = n
			c.example = slices.Clone(row)
		}
	}
}

// crowdingWarning returns a warning about devices with many readings at one time, or "" if there are none. Call Compare
// first.
func (m *Import) crowdingWarning() string {
	c := &m.crowding
	// Each pair has two rows and one repeat, so pairs make up most of the rows if over a quarter of the rows are
	// repeats.
	areMostPairs := c.repeats > 1 && 4*c.repeats > m.Rows
	if c.most < crowdingThreshold && !areMostPairs {
		return ""
	}

	device := "a device"
	if m.found.keyed {
		device = strings.Join(lists.Map(m.found.key, func(i int) string {
			return text.Of(m.schema.Fields[i].Type, c.example[i])
		}), "/")
	}
	warning := fmt.Sprintf("%.200s has %d different readings at %s.", device, c.most, text.Timestamp(c.example[m.schema.Time].I))

	ours, theirs := m.schema.Fields[m.schema.Time].Name, m.fileSchema().Fields[m.schema.Time].Name
	switch {
	case len(m.unused) == 0:
		return warning + fmt.Sprintf(" Check that the column %s has the time of day, and that the key tells devices apart", theirs)
	case strings.Contains(theirs, "+"): // the time is already joined from a date and a time of day
		return warning + fmt.Sprintf(" Not read: %s. Check whether that tells devices apart", strings.Join(m.unused, ", "))
	}
	return warning + fmt.Sprintf(" Not read: %s. If that is the time of day, pass --column '%s=%s+%s'",
		strings.Join(m.unused, ", "), ours, theirs, likelyClock(m.unused))
}

var clockName = regexp.MustCompile(`(?i)time|hour|clock`)

// likelyClock returns the column that most likely holds the time of day, for the example in the warning.
func likelyClock(names []string) string {
	return names[max(0, slices.IndexFunc(names, clockName.MatchString))]
}
