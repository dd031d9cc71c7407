package edge

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"signalbox/edge/central"
	"signalbox/edge/decode"
	"signalbox/edge/onboard"
	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/source/mqtt"
	"signalbox/edge/wire"
	"signalbox/internal/panics"
)

const (
	retryRolloutAfter = 5 * time.Minute // the cause may be temporary, such as a full disk or an unreachable broker
	ruleTick          = time.Second
)

var errRelink = errors.New("edge: reconnecting to tell the core the new settings")

// managed is the state of an agent that takes its configuration and on-board rules from the core.
type managed struct {
	*env
	sender   *sender
	activate func(central.Config, *decode.Decoder, *reducesql.Program)
	changed  func()       // called when the status of a rollout has changed
	broker   *mqtt.Source // nil without MQTT

	local   Config         // the configuration without the central overlay
	store   *central.Store // belongs to the installer while one runs
	samples *central.Samples
	rules   *onboard.Runner

	// These belong to the loop.
	rollouts [wire.Parts]rollout
	// version is that of the configuration in effect.
	version string
	// loadErr is why the stored configuration could not be loaded. It is cleared once the version that the core wants
	// is in effect.
	loadErr error

	ctx        context.Context // of the installers
	installers sync.WaitGroup
}

// rollout tracks one wire.Part from the core's offer, through its download, to its installation.
type rollout struct {
	central.Download
	installing bool
	failure    string
	failedAt   time.Time
}

// openManaged puts the last good version in effect. A file that cannot be used never keeps the agent from starting.
func (a *Agent) openManaged() error {
	publisher, err := onboard.Broker(a.cfg.MQTT, a.cfg.AlertPrefix)
	if err != nil {
		return err
	}

	local := a.cfg
	store, version, err := a.cfg.loadCentral()
	samples, samplesErr := central.OpenSamples(a.cfg.DataDir)
	rules := onboard.Open(onboard.Options{Agent: a.cfg.Agent, Dir: a.cfg.DataDir, Publisher: publisher, Log: a.log})
	a.managed = &managed{env: &a.env, sender: &a.sender, activate: a.activate, changed: a.report,
		local: local, store: store, version: version, loadErr: err, samples: samples, rules: rules}
	a.intake.samples = samples

	if samplesErr != nil {
		a.log.Warn("new mappings get no trial until messages arrive", "error", samplesErr)
	}
	if err != nil {
		a.log.Warn("stored central configuration is ignored until the core sends it again", "error", err)
	}
	return nil
}

// loadCentral overlays the stored version. After an error c is unchanged, and the store is still usable.
func (c *Config) loadCentral() (store *central.Store, version string, err error) {
	if store, err = central.OpenStore(c.DataDir); err != nil {
		return store, "", err
	}
	stored, err := central.Parse(store.Version, store.Text)
	if err != nil {
		return store, "", err
	}
	c.overlay(c, stored)
	return store, store.Version, nil
}

// overlay sets the settings that the core may change. Each comes from the central configuration, with, if that has a
// value for it, and otherwise from local. LeftOut combines both. It writes no other field, because other goroutines
// read those.
func (c *Config) overlay(local *Config, with central.Config) {
	c.Linger = *cmp.Or(with.Linger, &local.Linger)
	c.BatchReadings = *cmp.Or(with.BatchReadings, &local.BatchReadings)
	c.Heartbeat = *cmp.Or(with.Heartbeat, &local.Heartbeat)
	c.IdleAfter = *cmp.Or(with.IdleAfter, &local.IdleAfter)
	c.LiveWindow = *cmp.Or(with.LiveWindow, &local.LiveWindow)
	c.ParkOnStop = *cmp.Or(with.ParkOnStop, &local.ParkOnStop)
	c.Reduce = *cmp.Or(with.Reduce, &local.Reduce)
	c.LeftOut = append(slices.Clip(local.LeftOut), with.LeftOut...)
	c.Mappings = local.Mappings
	if with.Mappings != nil {
		c.Mappings = with.Mappings
	}
}

// start runs the on-board rules and returns a function that stops them. That function abandons a runaway rule after
// stopTimeout.
func (m *managed) start() (stop func()) {
	if m == nil {
		return func() {}
	}

	ctx, cancel := context.WithCancel(context.Background())
	m.ctx = ctx
	done := make(chan struct{})
	go func() {
		defer close(done)
		m.rules.Run(ctx)
	}()

	return func() {
		cancel()
		m.installers.Wait()
		select {
		case <-done:
		case <-time.After(stopTimeout):
		}
	}
}

// switching reports whether a new configuration is being installed, which may change the subscription. Meanwhile
// messages wait in their source for the new mappings.
func (m *managed) switching() bool { return m != nil && m.rollouts[wire.PartConfig].installing }

func (m *managed) status(part wire.Part) wire.Rollout {
	if m == nil {
		return wire.Rollout{}
	}

	r := &m.rollouts[part]
	out := wire.Rollout{Effective: m.version}
	if part == wire.PartRules {
		rules := m.rules.Status()
		out.Effective = rules.Version
		out.Error = rules.Problem
	}
	out.Desired = r.Desired(out.Effective)
	out.Error = cmp.Or(r.failure, out.Error)
	return out
}

// takeChunk handles an offer or a piece of a download. An agent that is not managed ignores it.
func (m *managed) takeChunk(c *wire.Chunk) {
	if m == nil {
		return
	}
	if r := &m.rollouts[c.Part]; r.Take(c) {
		r.failure = ""
		r.failedAt = time.Time{}
	}

	if s := m.status(c.Part); c.Part == wire.PartConfig && s.Desired == s.Effective {
		m.loadErr = nil
	}
	m.rollOut()
}

func (m *managed) takeLevel(level int) {
	if m != nil {
		m.rules.Follow(level)
	}
}

// rollOut takes the next step toward the desired version of each part.
func (m *managed) rollOut() {
	if m == nil || m.closing {
		return
	}
	for part := range wire.Parts {
		switch r, s := &m.rollouts[part], m.status(part); {
		case r.installing, s.Desired == s.Effective, time.Since(r.failedAt) < retryRolloutAfter:
		case r.Complete():
			m.install(part, s.Desired)
		case m.sender.canReport():
			if fetch := r.Next(); fetch != nil {
				m.sender.link.send(fetch)
			}
		}
	}
}

// install installs a downloaded version on a goroutine of its own, because the loop must wait for neither the disk nor
// the broker.
func (m *managed) install(part wire.Part, version string) {
	running := m.cfg.mappings()
	r := &m.rollouts[part]
	r.installing = true
	body, err := r.Body()
	m.installers.Go(func() {
		var activate func()
		if err == nil && part == wire.PartConfig {
			activate, err = m.prepareConfig(version, string(body), running)
		} else if err == nil {
			err = m.rules.Install(m.ctx, version, body)
		}
		m.post(func() {
			if activate != nil {
				activate()
			}
			m.installed(part, version, err)
		})
	})
}

// installed records the outcome of install. It ignores the failure of a version that is no longer desired.
func (m *managed) installed(part wire.Part, version string, err error) {
	r := &m.rollouts[part]
	log := m.log.With("part", [...]string{"configuration", "on-board rules"}[part], "version", version)
	r.installing = false
	r.failure = ""
	if err == nil {
		log.Info("a version from the core is in effect")
	} else if r.Desired("") == version {
		r.failure, r.failedAt = err.Error(), time.Now()
		log.Error("a version from the core is refused; the last good one stays in effect", "error", err)
	}
	m.rollOut()
	m.changed()
}

// prepareConfig does every step of a configuration change that can fail. It returns the remaining steps, which must run
// on the loop.
func (m *managed) prepareConfig(version, text string, running []decode.Mapping) (activate func(), err error) {
	defer panics.Process(m.log).Recover("a configuration", &err)
	c, err := central.Parse(version, text)
	if err != nil {
		return nil, err
	}

	next := m.local
	next.overlay(&m.local, c)
	decoder, err := decode.New(next.mappings())
	if err != nil {
		return nil, err
	}
	program, err := next.reduceProgram()
	if err != nil {
		return nil, err
	}

	// Try the new mappings and SQL on sample messages. Mappings from the local file need no trial.
	ownMappings := c.Mappings == nil && len(m.local.Mappings) > 0
	trial := func() error {
		if !ownMappings {
			if err := m.samples.Trial(running, next.mappings(), c.SkipTrial); err != nil {
				return err
			}
		}
		return m.samples.TrialSQL(program, next.mappings(), c.SkipTrial)
	}
	if !ownMappings || c.Reduce != nil {
		err = m.store.Admit(version, trial)
	}
	if err != nil {
		return nil, err
	}

	commit := func() error { return m.store.Commit(version, text) }
	if m.broker != nil {
		err = m.broker.SetFilters(m.ctx, decoder.Filters(), commit)
	} else {
		err = commit()
	}
	if err != nil {
		return nil, err
	}

	return func() {
		m.version = version
		m.loadErr = nil
		m.activate(c, decoder, program)
	}, nil
}

// activate puts a configuration in effect between two groups of messages, so each message is decoded once, by one
// version.
func (a *Agent) activate(c central.Config, decoder *decode.Decoder, program *reducesql.Program) {
	linger, keepsClocks := a.cfg.Linger, a.cfg.keepsClocks()
	a.cfg.overlay(&a.managed.local, c)

	decoder.Continue(a.intake.decoder)
	a.intake.useDecoder(decoder)
	if err := a.useProgram(program); err != nil {
		a.failed = err
	}

	a.batcher.due = !a.batcher.tail.empty()
	a.applySettings()
	if a.cfg.Linger != linger || a.cfg.keepsClocks() != keepsClocks {
		a.sender.reconnect(errRelink)
	}
}

// evaluate gives the on-board rules a durable record of the current group. With a nil batch it only advances their
// time.
func (a *Agent) evaluate(batch []byte, readings int) {
	g := a.intake.group
	a.feedRules(batch, readings, batch != nil && g != nil && len(g.rest) == 0)
}

// evaluateSamples gives the on-board rules the samples of the current group that stay on the agent.
func (a *Agent) evaluateSamples(b *wire.Batch, samples int) {
	if a.hasRules() && len(b.Frames) > 0 {
		a.feedRules(wire.AppendRecord(nil, b), samples, a.intake.group.part.rows == 0)
	}
}

// evaluateRows gives the on-board rules the output rows of the agent's SQL, which the core knows as readings.
func (a *Agent) evaluateRows(batch []byte, rows int) { a.feedRules(batch, rows, false) }

func (a *Agent) hasRules() bool { return a.managed != nil && a.managed.rules.Status().Version != "" }

// feedRules passes a batch and the current frontiers to the on-board rules. The frontiers pass the current group only
// with the batch that ends it.
func (a *Agent) feedRules(batch []byte, readings int, endsGroup bool) {
	if !a.hasRules() {
		return
	}

	now := time.Now()
	in := onboard.Input{Clock: a.clock.stamp(now), Batch: batch, Readings: readings}

	limit, _ := a.progress.sourceLimit()
	if g := a.intake.group; g != nil && !endsGroup {
		limit = min(limit, g.part.oldest)
	}

	in.Frontiers, in.Others = a.progress.fronts.Certify(limit, true, a.intake.silence(now))
	in.Frontiers = a.reducer.withTables(in.Frontiers, limit)
	a.managed.rules.Feed(in)
}
