// Package kafka reads committed records of Apache Kafka as a member of a consumer group.
//
// No record is missed, and none is delivered twice as long as its partition stays with the same agent. The agent
// resumes from its own stored offset; the offset that it commits to the group serves the other members.
package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/sasl"

	"signalbox/edge/source"
	"signalbox/edge/source/registry"
)

// Source reads topics.
type Source struct {
	*source.Queue
	cfg source.Config
	env source.Env
	at  *url.URL

	group    string           // the consumer group; empty if env.Look is set
	logins   []sasl.Mechanism // the mechanisms to try; the one that worked last is first
	registry *registry.Client // nil if there is no schema registry
	rejoin   bool             // the topics have changed, so the group has to assign partitions again
	stale    []string         // partitions of the last session, reported as disconnected until the next one starts

	mu sync.Mutex
	// stored mirrors the positions on disk. The key GROUP/TOPIC/PARTITION holds the next offset, and GROUP/TOPIC an
	// origin as JSON.
	stored map[string]string
	reason error // why the source was last down; see steadyReason
}

// Open creates the source for url: kafka://HOST:PORT, or kafkas:// for TLS.
func Open(cfg source.Config, env source.Env) (source.Source, error) {
	at, err := cfg.Parse()
	if err != nil {
		return nil, err
	}
	if len(cfg.Topics) == 0 && !env.Look {
		return nil, errors.New("topics is empty: name what to read there. signalbox discover " + cfg.Called() + " finds out")
	}

	s := &Source{Queue: source.NewQueue(cfg.Called()), cfg: cfg, env: env, at: at, stored: map[string]string{}}
	maps.Copy(s.stored, env.Positions)
	if !env.Look {
		s.group = cmp.Or(cfg.Group, "signalbox-"+env.Agent)
	}

	if s.logins, err = logins(&cfg); err != nil {
		return nil, err
	}
	if cfg.Registry != "" {
		if s.registry, err = registry.New(cfg.Registry, cfg.Files); err != nil {
			return nil, fmt.Errorf("registry: %w", err)
		}
	}
	return s, nil
}

// Run implements source.Source.
func (s *Source) Run(ctx context.Context) error { return s.Keep(ctx, s.env.Log, s.consume) }

// Progress implements source.Reporter.
func (s *Source) Progress() []source.Progress { return s.Parts() }

func partName(topic string, partition int32) string {
	return topic + "/" + strconv.Itoa(int(partition))
}

// key returns the key under which the position of a topic or partition is stored.
func (s *Source) key(name string) string { return s.group + "/" + name }

// offset returns the stored offset of a partition, or -1. The caller holds mu.
func (s *Source) offset(part string) int64 {
	if at, err := strconv.ParseInt(s.stored[s.key(part)], 10, 64); err == nil {
		return at
	}
	return -1
}

// save stores positions that do not belong to a record.
func (s *Source) save(positions map[string]string) error {
	if len(positions) == 0 {
		return nil
	}
	if err := s.env.Save(positions); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	maps.Copy(s.stored, positions)
	return nil
}

// Positions implements source.Source. The Mark of a message is its offset.
func (s *Source) Positions(msgs []source.Message) (out []source.Position) {
	next := map[string]int64{}
	for i := range msgs {
		next[msgs[i].Part] = msgs[i].Mark.(int64) + 1
	}
	for part, at := range next {
		out = append(out, source.Position{Source: s.Name, Part: s.key(part), At: strconv.FormatInt(at, 10)})
	}
	return out
}

// Ack implements source.Source. The offsets are committed within a second.
func (s *Source) Ack(msgs []source.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.Positions(msgs) {
		s.stored[p.Part] = p.At
	}
	s.Queue.Ack(msgs)
}
