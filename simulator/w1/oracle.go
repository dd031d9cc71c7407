package w1

import (
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"signalbox/engine/column/text"

	"github.com/influxdata/line-protocol/v2/lineprotocol"
)

// Answers computes the reference answers of Q1 to Q5 directly from the generated records, without parsing text or using
// the engine. The rows of each query are sorted CSV lines without a header.
func Answers(c Config) map[string][]string {
	vs, records := c.records()
	out := map[string][]string{}

	out["Q1"] = answerQ1(vs, records)

	for _, r := range records {
		if v := vs[r.bus]; int(r.pax) >= v.cap {
			out["Q2"] = append(out["Q2"], fmt.Sprintf("%s,%s,%s,%d,%d", v.name, v.route, text.Timestamp(r.ts*1000), r.pax, v.cap))
		}
	}

	out["Q3"] = answerQ3(vs, records)

	totals := map[int64]int64{}
	for _, r := range records {
		totals[r.ts/1000*1000] += int64(r.pax)
	}
	for start, total := range totals {
		out["Q4"] = append(out["Q4"], fmt.Sprintf("%s,%d", text.Timestamp(start*1000), total))
	}

	out["Q5"] = answerQ5(len(vs), records)

	for _, rows := range out {
		sort.Strings(rows)
	}
	return out
}

// Compare returns an error that describes the first difference between the sorted rows of a query and its reference
// answers.
func Compare(query string, got, want []string) error {
	if slices.Equal(got, want) {
		return nil
	}
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			return fmt.Errorf("%s: %d rows, want %d; first difference: got %q, want %q", query, len(got), len(want), got[i], want[i])
		}
	}
	return fmt.Errorf("%s: %d rows, want %d", query, len(got), len(want))
}

// minutes are the groups of Q1.
type minutes map[minute]*sums

type minute struct {
	start int64 // minutes since the epoch
	route string
}

type sums struct{ sum, max, n int64 }

func (m minutes) add(k minute, pax int64) {
	g := m[k]
	if g == nil {
		g = &sums{max: pax}
		m[k] = g
	}
	g.sum += pax
	g.n++
	g.max = max(g.max, pax)
}

func answerQ1(vs []vehicle, records []record) (rows []string) {
	groups := minutes{}
	for _, r := range records {
		groups.add(minute{r.ts / 60000, vs[r.bus].route}, int64(r.pax))
	}
	for k, g := range groups {
		rows = append(rows, fmt.Sprintf("%s,%s,%d,%s,%d,%d",
			text.Timestamp(k.start*60_000_000), k.route, g.sum, Float(float64(g.sum)/float64(g.n)), g.max, g.n))
	}
	return rows
}

// answerQ3 leaves out the average, because its last digits depend on the order of the additions.
func answerQ3(vs []vehicle, records []record) (rows []string) {
	type key struct {
		start int64
		bus   int32
	}
	fastest := map[key]int32{}
	for _, r := range records {
		// Each record belongs to five sliding windows, which start a minute apart.
		last := r.ts / 60000 * 60000
		for i := range int64(5) {
			k := key{last - i*60000, r.bus}
			fastest[k] = max(fastest[k], r.speed)
		}
	}

	for k, s := range fastest {
		rows = append(rows, fmt.Sprintf("%s,%s,%s", text.Timestamp(k.start*1000), vs[k.bus].name, Float(float64(s)/100)))
	}
	return rows
}

func answerQ5(buses int, records []record) []string {
	newest := make([]int64, buses)
	load := make([]int64, buses)
	for _, r := range records {
		if r.ts >= newest[r.bus] {
			newest[r.bus] = r.ts
			load[r.bus] = int64(r.pax)
		}
	}

	var total int64
	for _, p := range load {
		total += p
	}
	return []string{fmt.Sprintf("%d,%d", total, buses)}
}

// Float formats a double as Spark does at these magnitudes: always with a fraction.
func Float(v float64) string {
	s := strconv.FormatFloat(v, 'f', -1, 64)
	if !strings.Contains(s, ".") {
		s += ".0"
	}
	return s
}

// LibraryLoop decodes every line with the line-protocol library, and aggregates Q1 in a Go map. It is the baseline for
// the targets in Query.Bar. It returns the number of lines and a checksum.
func LibraryLoop(text []byte) (lines int, checksum int64, err error) {
	groups := minutes{}
	d := lineprotocol.NewDecoderWithBytes(text)
	for d.Next() {
		if _, err := d.Measurement(); err != nil {
			return lines, 0, err
		}

		var route string
		for {
			k, v, err := d.NextTag()
			if err != nil {
				return lines, 0, err
			}
			if k == nil {
				break
			}
			if string(k) == "route" {
				route = string(v)
			}
		}

		var pax int64
		for {
			k, v, err := d.NextField()
			if err != nil {
				return lines, 0, err
			}
			if k == nil {
				break
			}
			if string(k) == "passengers" {
				pax = v.IntV()
			}
		}

		t, err := d.Time(lineprotocol.Nanosecond, time.Time{})
		if err != nil {
			return lines, 0, err
		}
		groups.add(minute{t.UnixMilli() / 60000, route}, pax)
		lines++
	}

	for _, g := range groups {
		checksum += g.sum*31 + g.max*7 + g.n
	}
	return lines, checksum, nil
}
