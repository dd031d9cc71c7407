package central

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"signalbox/edge/decode"
	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/timeline"
	"signalbox/engine/column/usage"
	"signalbox/internal/statefile"
)

// These limit the size of Samples.
const (
	samplesPerPattern = 8
	maxSampleBytes    = 16 << 10
)

// Samples are the last messages of each mapped topic pattern. A typo in a topic or a path is a valid mapping, and only
// real messages reveal it. They are stored, because a bus gets a new version when it starts, before its first message.
// Samples is safe for concurrent use.
type Samples struct {
	mu        sync.Mutex
	byPattern map[string][]decode.Message // a list is never changed in place
	changed   bool
	path      string
}

// OpenSamples reads the samples in an agent's data directory. If that fails, it returns an empty set along with the
// error.
func OpenSamples(dir string) (*Samples, error) {
	s := &Samples{path: filepath.Join(dir, "samples.json"), byPattern: map[string][]decode.Message{}}
	stored, err := statefile.Read[map[string][]decode.Message](s.path)
	maps.Copy(s.byPattern, stored)
	return s, err
}

// Add keeps a message that was passed to d, whether or not d could decode it.
func (s *Samples) Add(d *decode.Decoder, m decode.Message) {
	pattern := d.Pattern(m.Topic)
	if unusable := m.Invalid != nil || m.Retained || len(m.Payload) > maxSampleBytes; unusable || pattern == "" {
		return
	}

	m.Payload = slices.Clone(m.Payload)
	s.mu.Lock()
	defer s.mu.Unlock()
	list := append(s.byPattern[pattern], m)
	s.byPattern[pattern] = list[max(0, len(list)-samplesPerPattern):]
	s.changed = true
}

// Regroup files the samples under the topic patterns of new mappings, so that newer messages keep replacing them.
func (s *Samples) Regroup(d *decode.Decoder) {
	s.mu.Lock()
	old := s.byPattern
	s.byPattern = map[string][]decode.Message{}
	s.mu.Unlock()

	for _, list := range old {
		for _, m := range list {
			s.Add(d, m)
		}
	}
}

// Save stores the samples if they have changed.
func (s *Samples) Save() error {
	s.mu.Lock()
	all := maps.Clone(s.byPattern)
	changed := s.changed
	s.changed = false
	s.mu.Unlock()

	if !changed {
		return nil
	}
	return statefile.Write(s.path, all)
}

// Trial decodes the samples with the running and with the next mappings. It returns an error if the next ones would
// lose a topic, a stream, a column or the device's timestamp. The topics in skip are exempt.
func (s *Samples) Trial(running, next []decode.Mapping, skip []string) error {
	s.mu.Lock()
	all := maps.Clone(s.byPattern)
	s.mu.Unlock()

	skipped, err := decode.ParseTopics(skip)
	if err != nil {
		return fmt.Errorf("skip_trial: %w", err)
	}
	after, err := decode.New(keepingRepeats(next))
	if err != nil {
		return err
	}
	before, err := decode.New(keepingRepeats(running))
	if err != nil {
		return nil // A local schema file is gone, so there is nothing to compare with.
	}

	for _, pattern := range slices.Sorted(maps.Keys(all)) {
		list := slices.DeleteFunc(slices.Clone(all[pattern]), func(m decode.Message) bool { return skipped.Has(m.Topic) })
		was, _ := decodeAll(before, list)
		is, rejection := decodeAll(after, list)
		if what := lostData(was, is, next); what != "" {
			return fmt.Errorf("recent messages on %s would give no %s (%s); fix the mapping, or list the topic in skip_trial",
				list[0].Topic, what, cmp.Or(rejection, "the running version gives some"))
		}
		if stream := lostTime(was, is, next, after, list); stream != "" {
			return fmt.Errorf("recent messages on %s would lose the device's timestamp in %s and get their receive "+
				"time; fix time in the mapping, or set time: {from: received} if that is intended",
				list[0].Topic, stream)
		}
	}
	return nil
}

// TrialSQL decodes the samples with the mappings, and returns an error if the SQL program cannot use the result.
func (s *Samples) TrialSQL(p *reducesql.Program, mappings []decode.Mapping, skip []string) error {
	if !p.Active() {
		return nil
	}

	s.mu.Lock()
	all := slices.Concat(slices.Collect(maps.Values(s.byPattern))...)
	s.mu.Unlock()

	skipped, err := decode.ParseTopics(skip)
	if err != nil {
		return fmt.Errorf("skip_trial: %w", err)
	}
	d, err := decode.New(keepingRepeats(mappings))
	if err != nil {
		return err
	}

	for _, m := range all {
		if !skipped.Has(m.Topic) {
			d.Decode(m)
		}
	}
	if err := p.Trial(d.Take(), mappings); err != nil {
		return fmt.Errorf("reduce: %w; fix the SQL, or list the topic in skip_trial", err)
	}
	return nil
}

// keepingRepeats turns time.repeated off. Otherwise the samples of a stuck clock would look like lost timestamps.
func keepingRepeats(mappings []decode.Mapping) []decode.Mapping {
	mappings = slices.Clone(mappings)
	for i := range mappings {
		mappings[i].Time.Repeated = "keep"
	}
	return mappings
}

// streamCounts counts what the sample messages yield for one stream.
type streamCounts struct {
	usage.Stream
	stamped, unstamped int // readings that have their device's timestamp, and those that have their receive time
}

// decodeAll decodes messages, and returns the counts by stream and the reason for the last rejection.
func decodeAll(d *decode.Decoder, list []decode.Message) (streams map[string]streamCounts, rejection string) {
	var trace timeline.Trace
	d.Trace(&trace)
	for _, m := range list {
		// Turn off clock correction, because a corrected timestamp may equal the receive time.
		m.Unsure = true
		d.Decode(m)
		if o := d.Outcome(); o.Reason == decode.NoMapping {
			rejection = "no mapping has this topic"
		} else if o.Reason != "" {
			rejection = o.Detail
		}
	}

	streams = map[string]streamCounts{}
	batches := d.Take()
	origins := trace.Take(batches)
	for _, b := range batches {
		if s := streams[b.Schema.Name]; b.Schema.Name != decode.RejectedStream {
			s.Add(b)
			for _, o := range origins[:b.Len] {
				if o.Source == timeline.ReceiveTime {
					s.unstamped++
				} else {
					s.stamped++
				}
			}
			streams[b.Schema.Name] = s
		}
		origins = origins[b.Len:]
	}
	return streams, rejection
}

// lostData describes readings or values that the next mappings still declare but no longer deliver, or returns "". was
// and is are the counts with the running and the next mappings. Renaming or removing a column is not a loss.
func lostData(was, is map[string]streamCounts, next []decode.Mapping) string {
	for _, name := range slices.Sorted(maps.Keys(was)) {
		before := was[name]
		after := is[name]
		declared := slices.ContainsFunc(next, func(m decode.Mapping) bool { return m.Stream == name })
		if len(is) == 0 || (declared && after.Readings == 0) {
			return "readings of " + name
		}
		for _, c := range after.Columns {
			if c.Values == 0 && before.Values(c.Column) > 0 {
				return "values of " + name + "." + c.Column
			}
		}
	}
	return ""
}

// lostTime returns a stream in which receive times would replace device timestamps, although its mapping does not ask
// for that. It returns "" if there is none.
func lostTime(was, is map[string]streamCounts, next []decode.Mapping, d *decode.Decoder, list []decode.Message) string {
	// A new stream may be a renamed one, so it is compared with the sum of the removed streams.
	var removed streamCounts
	for name, y := range was {
		if _, kept := is[name]; !kept {
			removed.stamped += y.stamped
			removed.unstamped += y.unstamped
		}
	}

	for _, name := range slices.Sorted(maps.Keys(is)) {
		before, known := was[name]
		if !known {
			before = removed
		}

		intended := slices.ContainsFunc(next, func(m decode.Mapping) bool {
			reads := func(x decode.Message) bool { return d.Pattern(x.Topic) == m.Topic }
			return m.Stream == name && m.Time.From == "received" && slices.ContainsFunc(list, reads)
		})
		if after := is[name]; after.stamped < before.stamped && after.unstamped > before.unstamped && !intended {
			return name
		}
	}
	return ""
}
