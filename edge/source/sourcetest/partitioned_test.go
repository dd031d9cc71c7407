package sourcetest

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/edge/source"
	"signalbox/internal/routine"
)

// cluster is a server in memory whose topics have an identity and retention.
type cluster struct {
	mu     sync.Mutex
	topics map[string]*topic
	made   int
}

type topic struct {
	id    string
	first int
	list  []string
}

func (c *cluster) create(name string) func(context.Context, ...string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.made++
	c.topics[name] = &topic{id: strconv.Itoa(c.made)}
	return func(_ context.Context, payloads ...string) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.topics[name].list = append(c.topics[name].list, payloads...)
		return nil
	}
}

// follower reads a cluster, correctly unless bug names a mistake.
type follower struct {
	*source.Queue
	of  *cluster
	cfg source.Config
	env source.Env
	bug string
}

func (f *follower) Run(ctx context.Context) error {
	for routine.Pause(ctx, 100*time.Millisecond) {
		for _, name := range f.cfg.Topics {
			if !f.read(name) && f.bug == "stops at a missing topic" {
				break
			}
		}
		f.Up()
	}
	return nil
}

func (f *follower) read(name string) (exists bool) {
	f.of.mu.Lock()
	defer f.of.mu.Unlock()
	t, known := f.of.topics[name], f.env.Positions
	if t == nil {
		known[name] = "0"
		f.Failing(name, source.ErrMissing)
		return false
	}
	at := f.start(name, t)
	for end := min(at+500, len(t.list)); at < end; at++ {
		f.Add(source.Message{Topic: name, Part: name, Payload: []byte(t.list[at]), Mark: at + 1})
	}
	known[name] = strconv.Itoa(at)
	now := source.Progress{Part: name, State: source.Behind}
	if at >= len(t.list) && f.bug != "never caught up" || f.bug == "caught up too early" {
		now.State, now.Time = source.CaughtUp, time.Now()
	}
	f.Report(now)
	f.Failing(name, nil)
	return true
}

func (f *follower) start(name string, t *topic) int {
	at, err := strconv.Atoi(f.env.Positions[name])
	id := f.env.Positions[name+" id"]
	switch {
	case err != nil && f.cfg.Start == "newest":
		at = len(t.list)
	case id != "" && id != t.id && f.bug != "ignores the identity":
		f.Gap("recreated")
		at = 0
	case at < t.first && f.bug != "does not count retention":
		f.Lost("retention", t.first-at)
	}
	if f.env.Positions[name+" id"] = t.id; id != t.id && f.bug != "stores no start" {
		_ = f.env.Save(map[string]string{name: strconv.Itoa(at), name + " id": t.id})
	}
	return max(at, t.first)
}

func (f *follower) Progress() []source.Progress { return f.Parts() }

func (f *follower) Positions(msgs []source.Message) (out []source.Position) {
	for _, m := range msgs {
		out = append(out, source.Position{Part: m.Part, At: strconv.Itoa(m.Mark.(int))})
	}
	return out
}

func followed(bug string) Target {
	c := &cluster{topics: map[string]*topic{}}
	send := c.create("t")
	return Target{Topic: "t", Keeps: true, Exact: true, Send: send, Create: c.create, Config: source.Config{Topics: []string{"t"}},
		New: func(cfg source.Config, env source.Env) (source.Source, error) {
			return &follower{source.NewQueue("follower"), c, cfg, env, bug}, nil
		},
		Recreate: func() { c.create("t") },
		Expire: func(payloads ...string) {
			_ = send(context.Background(), payloads...)
			c.topics["t"].first = 50
		}}
}

func TestPlantedBugsInPositionsAndProgress(t *testing.T) {
	for bug, steps := range map[string]func(*harness){
		"stops at a missing topic": checkMissingTopic,
		"never caught up":          checkIdle,
		"caught up too early":      checkBacklog,
		"ignores the identity":     checkRecreated,
		"does not count retention": checkExpired,
		"stores no start":          checkNewest,
	} {
		bubble.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), checkTimeout)
			defer cancel()
			if err := Hold(ctx, followed(""), Check{steps: steps}); err != nil {
				t.Errorf("without the bug %q: %v", bug, err)
			}
			if Hold(ctx, followed(bug), Check{steps: steps}) == nil {
				t.Errorf("the bug %q passes", bug)
			}
		})
	}
}
