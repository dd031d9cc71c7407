package up

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"signalbox/cmd/config"
	"signalbox/cmd/datadir"
	"signalbox/cmd/signalbox/folder"
	"signalbox/cmd/signalbox/sources"
	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/edge/source/mqtt"
	"signalbox/engine/column/text"
	"signalbox/internal/certs"
	"signalbox/internal/logging"
	"signalbox/internal/routine"
)

// This file runs the agent and restarts it after edits of edge.yaml. While it runs, a loop polls its status and turns
// problems into notices (see notices.go). Three helpers find those problems: watcher reads the agent's status, listener
// (listener.go) finds the topics and fields that no mapping reads, and memory (memory.go) keeps observations across
// restarts. edge.last is the copy of the last edge.yaml that worked (lastconfig.go).

// quietAfter is how long a connected broker may deliver no message before a notice reports it.
const quietAfter = time.Minute

// knownQuiet replaces quietAfter for a topic that had messages before this start: a door may stay shut for a weekend.
const knownQuiet = 3 * 24 * time.Hour

// maxPollsForSQL is how many polls an edited edge.yaml waits for the .sql file that was written with it, before a notice
// reports the mismatch.
const maxPollsForSQL = 6

// ownBroker is the subject of notices about the embedded broker.
const ownBroker = "the broker of --broker"

// runAgent runs the agent of edge.yaml until ctx ends. It restarts the agent after each valid edit, and retries after
// an error.
func (r *run) runAgent(ctx context.Context) {
	for wait := time.Duration(0); routine.Pause(ctx, wait); {
		file := edits{done: stamp(folder.Settings(edgeFile))}
		if r.member && !exists(edgeFile) {
			wait = pollEvery
			continue // a node of a larger cluster need not have devices of its own
		}

		cfg, err := r.agentConfig()
		// Start the broker even without edge.yaml, so that signalbox discover can listen to it.
		if r.Broker && !exists(edgeFile) {
			r.notices.set(ownBroker, message(r.startBroker(&cfg.MQTT, "")))
		}

		if last, ok := r.lastConfig(ctx, &cfg, err); ok {
			// Fall back to the last good configuration. With file reset, the agent sees edge.yaml as an edit, and
			// reports what is wrong with it.
			cfg, err, file = last, nil, edits{}
		}
		if err == nil {
			err = r.agent(ctx, cfg, &file)
		} else if exists(edgeFile) {
			err = errors.Join(err, advice("Until this is fixed, no messages are read and no thresholds are checked"))
		}

		wait = 0
		if err != nil {
			wait = pollEvery
		}
		r.notices.set(edgeFile, message(err))
	}
}

// agent runs one agent with cfg, and keeps the notices about it up to date. It returns when the agent ends, or after
// stopping it for a valid new configuration. file tracks the edits of edge.yaml; its done is "" if cfg is the fallback
// from edge.last.
func (r *run) agent(ctx context.Context, cfg edge.Config, file *edits) error {
	release, err := datadir.Lock(cfg.DataDir, "edge agent")
	if err != nil {
		return err
	}
	defer release()

	if r.unmapped == nil { // the first agent of this process
		fmt.Fprint(r.Out, downtimeNote(filepath.Join(cfg.DataDir, "spool"), cfg.Mappings, time.Now()))
	}

	settings := logging.Settings{Level: "error", Format: cfg.LogFormat}
	if r.Verbose {
		settings.Level = cfg.LogLevel
	}
	opt := edge.Options{Logger: settings.New(r.Log), Version: r.Version,
		Hold: r.hold, Connect: r.node.Connect, Sources: sources.All()}
	schemas := edits{done: schemaStamp(cfg.Mappings)}
	opt.PublishersWait = r.Broker
	a, err := edge.New(cfg, opt)
	if errors.Is(err, syscall.EADDRINUSE) { // probably by the agent of another project
		fmt.Fprintf(r.Out, "the agent's Prometheus endpoint is disabled, because the address %s is in use. "+
			"Readings are not affected. If you need it, set `http` in %s to a free port\n",
			cfg.HTTP, edgeFile)
		cfg.HTTP = ""
		a, err = edge.New(cfg, opt)
	}
	if err != nil {
		return err
	}

	r.notices.set(edgeFile, "")
	if r.Broker {
		r.notices.set(ownBroker, message(r.startBroker(&cfg.MQTT, a.ClientID())))
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx) }()

	// Carry over what was seen of unmapped topics. This must read edge.last before keepConfig overwrites it.
	listener := newListener(&cfg, r.unmapped)
	r.unmapped = listener
	if last, err := r.configIn(r.lastPath()); err == nil {
		listener.findAdded(&last, &cfg)
	}
	defer listener.keep(cfg.DataDir, true)
	listen := sync.OnceFunc(func() { go listener.follow(ctx, cfg) })

	written, _ := os.ReadFile(folder.Settings(edgeFile)) // the file was read successfully a moment ago
	if file.done != "" {
		r.keepConfig(written)
	}

	// Restore the earlier findings, except those that the edit of edge.yaml may have fixed.
	begun := time.Now()
	edition := editionOf(file.done, written, cfg.Mappings)
	w := watcher{run: r, cfg: &cfg, begun: begun, known: map[string]bool{}, memory: recall(&cfg, edition, listener.watch, begun)}
	defer w.memory.write()
	r.faults = r.faults.kept(r.edition, edition, cfg.Mappings)
	r.edition = edition

	// waits counts the polls for which an edited edge.yaml has waited for the matching edit of a .sql file.
	for waits := 0; ; {
		select {
		case err := <-ended:
			return err
		case <-time.After(pollEvery):
		}
		if ctx.Err() != nil { // the agent is disconnecting from the broker, which must not cause a notice
			return <-ended
		}

		status := a.Status()
		w.look(status)
		// Start the listener only once the agent is connected, because the embedded broker admits the agent first.
		if status.Broker {
			listen()
			if earlier := listener.takeAdded(time.Now()); len(earlier) > 0 {
				fmt.Fprintf(r.Out, "%s  processing messages that were saved before edge.yaml had a mapping for their "+
					"topics. They keep their original times, so an alert about a past event may fire now\n",
					time.Now().Format(time.TimeOnly))
				a.AddEarlier(earlier)
			}
		}
		w.followNames(ctx, listener.watch.TakeNewNames())
		w.followRejected(ctx)

		listener.ignoreOutputs([]string{r.prefix, cfg.AlertPrefix}, r.node.OutputTopics())
		topics := listener.notice(r.Program, r.Folder)
		values := listener.compare(&cfg, r.Program, r.Folder)
		listener.keep(cfg.DataDir, false) // save the messages before a notice suggests discover --add
		r.notices.set(newTopics, topics)
		r.notices.set(newValues, values)
		r.notices.set(newScales, listener.rescaled())
		r.notices.set(newShared, listener.shared())
		r.notices.set(changed, listener.changed())
		r.notices.set(tooMany, listener.unwatched())

		// Check a new configuration before stopping the agent, so that a mistake does not end an agent that works.
		edited := file.changed(stamp(folder.Settings(edgeFile))) || schemas.changed(schemaStamp(cfg.Mappings))
		if edited || waits > 0 || r.notices.has(edgeFile) {
			next, err := r.agentConfig()
			if err != nil {
				err = errors.Join(err, advice("Until "+edgeFile+" is fixed, its previous version keeps running"))
			} else if err = r.checkFits(&next, &cfg); err != nil && waits < maxPollsForSQL {
				waits++
				continue
			}

			waits = 0
			r.notices.set(edgeFile, message(err))
			if err == nil {
				stop()
				return <-ended
			}
		}
	}
}

// schemaStamp returns a value that changes whenever a .proto file that the mappings use changes.
func schemaStamp(mappings []decode.Mapping) (all string) {
	for _, m := range mappings {
		if m.Schema != "" {
			all += stamp(m.Schema)
		}
	}
	return all
}

// agentConfig reads edge.yaml as signalbox-edge does. The agent sends to this process, whatever nodes the file names.
func (r *run) agentConfig() (cfg edge.Config, err error) {
	cfg, err = r.configIn(folder.Settings(edgeFile))
	if errors.Is(err, fs.ErrNotExist) && !exists(edgeFile) && r.Broker {
		return cfg, advice(fmt.Sprintf("The folder `%s` has no %s, so no messages are read. To generate it once your "+
			"devices publish here, run in another terminal: %s discover --add %[1]s\nThe generated files take effect "+
			"immediately",
			r.Folder, edgeFile, r.Program))
	}
	if errors.Is(err, fs.ErrNotExist) && !exists(edgeFile) {
		return cfg, advice(fmt.Sprintf("The folder `%s` has no %s, so no messages are read. To generate it, run in "+
			"another terminal: %s discover BROKER %[1]s\nBROKER is the address of your MQTT broker, for example "+
			"127.0.0.1. The generated files take effect immediately", r.Folder, edgeFile, r.Program))
	}
	return cfg, err
}

// configIn loads and validates an agent configuration from file, with this process's node as its only core.
func (r *run) configIn(file string) (cfg edge.Config, err error) {
	if err = config.Load(&cfg, config.Source{File: file, Dir: ".", EnvPrefix: "SIGNALBOX_EDGE_"}); err == nil {
		_, address, _ := strings.Cut(r.node.URL(), "://")
		cfg.Core = []string{address}
		cfg.TLS = certs.Files{}
		err = cfg.Validate()
	}
	return cfg, err
}

// watcher turns the status of one running agent into notices.
type watcher struct {
	*run
	cfg    *edge.Config
	begun  time.Time
	known  map[string]bool // streams whose first readings have been announced
	memory *memory

	nextNames, nextRejected time.Time // when followNames and followRejected may query the node again
}

// look updates the notices that follow from the agent's status.
func (w *watcher) look(s edge.Status) {
	for _, x := range s.Streams {
		if !w.known[x.Name] && x.Readings > 0 {
			w.known[x.Name] = true
			text.Fprintf(w.Out, "%s  receiving readings for the stream `%s`\n", time.Now().Format(time.TimeOnly),
				x.Name)
		}
	}

	w.memory.note(s.Heard, time.Now())
	w.notices.set("the broker", w.broker(&s))
	w.notices.set("topics without messages", w.silent(&s))
	w.notices.set("messages", w.faults.notice(&s, w.Program, w.Folder, time.Now()))
	w.notices.set("new names", newNames(s.NewNames, w.cfg.LeftOut, w.Program, w.Folder))
	w.notices.set("the clocks of devices", clocks(&s))
	w.notices.set("stuck clocks", stuckClocks(&s))

	if w.node.IsCurrent() { // a node that is catching up may not know its streams yet
		w.notices.set("the streams", w.refused(&s))
		tables := w.node.Tables()
		w.notices.set("the columns", undeclaredColumnsNotice(tables, w.cfg.Mappings))
		w.notices.set(theTypes, typeMismatchNotice(tables, w.cfg.Mappings))
		w.notices.set("new tags and fields", newLineFieldsNotice(tables, s.Streams, w.cfg))
	}

	var others []string
	for _, why := range append(s.NotReady, s.Warnings...) {
		if why != s.NoBroker {
			others = append(others, text.Visible(why))
		}
	}
	w.notices.set("the agent", strings.Join(others, "\n"))
}

// broker returns the notice about a broker that is unreachable or delivers nothing, or "".
func (w *watcher) broker(s *edge.Status) string {
	brokers := strings.Join(w.cfg.MQTT.Redacted(), ", ")
	nothingReceived := s.Received+s.Reduce.Samples == 0 && s.Queue.Retained == 0
	switch {
	case brokers == "":
		return "" // there are other sources
	case !s.Broker && s.Cause.Said != "":
		return fmt.Sprintf("No connection to the broker %s (%s). %s. The agent keeps retrying", brokers,
			text.Visible(s.Cause.Said), w.advice(s.Cause))
	case s.Broker && nothingReceived && time.Since(w.begun) > quietAfter && !w.mayPause(w.cfg.Mappings...):
		var topics []string
		for _, m := range w.cfg.Mappings {
			topics = append(topics, m.Topic)
		}
		return fmt.Sprintf("The broker %s is connected, but no message has arrived on %s. Check that the devices "+
			"publish to this broker and topic. To list active topics: %s discover %s",
			brokers, cmp.Or(strings.Join(topics, ", "), "the default topic"), w.Program, w.cfg.MQTT.Redacted()[0])
	}
	return ""
}

// mayPause reports whether silence is no cause for a notice yet: one of the mappings has had a message, perhaps before
// this start, and the agent has run for less than knownQuiet. How long a device may be silent is up to alert rules.
func (w *watcher) mayPause(mappings ...decode.Mapping) bool {
	wasHeard := func(m decode.Mapping) bool { return slices.Contains(w.memory.Heard, m.Topic) }
	return time.Since(w.begun) < knownQuiet && slices.ContainsFunc(mappings, wasHeard)
}

// silent returns the notice about mappings that have had no message, or "".
func (w *watcher) silent(s *edge.Status) string {
	var topics []string
	for _, f := range s.Faults {
		// In a fault with the reason Silent, Column holds the topic of the mapping.
		if f.Reason == decode.Silent && !slices.Contains(topics, f.Column) && !w.mayPause(decode.Mapping{Topic: f.Column}) {
			topics = append(topics, f.Column)
		}
	}
	return findingsNotice(topics, "No message has arrived on topic %s since startup.\nCheck that the topic in %s matches the "+
		"devices, and that Signalbox may subscribe to it. If the devices are gone, delete the mapping")
}

// advice returns the remedy for a failed connection to the broker.
func (w *watcher) advice(why mqtt.Cause) string {
	_, here := address(w.cfg.MQTT.Brokers[0])
	switch {
	case why.Fought:
		return "Another client seems to use the same MQTT client ID: run only one instance of this folder or its copies"
	case why.Denied:
		return "Set `mqtt.username` and `mqtt.password` in " + edgeFile
	case here && !w.Broker:
		return fmt.Sprintf("Start the broker, or correct `mqtt` in %s. If you have no broker, restart with the "+
			"embedded one: `%s up %s --broker`", edgeFile, w.Program, w.Folder)
	}
	return "Start the broker, or correct `mqtt` in " + edgeFile
}

// refused returns the notice about undeclared streams, whose readings the cluster rejects, or "".
func (w *watcher) refused(s *edge.Status) string {
	select {
	case <-w.hold:
	default:
		return "" // the agent still holds its readings back, so none is rejected
	}

	names := streams(w.cfg.Mappings)
	for _, x := range s.Streams {
		names = append(names, x.Name)
	}
	missing := w.undeclared(sentStreams(w.cfg, names))
	if len(missing) == 0 {
		return ""
	}

	return "Readings are rejected, because no .sql file declares their stream. " + toDeclare(w.node.Tables(), missing,
		w.cfg.Mappings)
}

// stuckClocks returns the notice about the devices that the agent has found to repeat a timestamp, or "".
func stuckClocks(s *edge.Status) string {
	var found []string
	for _, f := range s.Faults {
		if f.Reason == decode.RepeatedTime {
			found = append(found, text.Visible(f.Detail))
		}
	}
	return findingsNotice(found, "Device %s.\nThis notice ends when you change the mappings in %s")
}

// clocks returns the notice about devices whose clocks are wrong by a minute or more, or "". The alert DeviceClock has
// the same threshold.
func clocks(s *edge.Status) string {
	var out []string
	for _, c := range s.Clocks {
		if time.Duration(c.Ahead).Abs() >= time.Minute {
			out = append(out, c.String())
		}
	}

	if len(out) == 0 {
		return ""
	}
	return "The clock of " + joinFirst(out, shownTopics, ", ") + ". Signalbox corrects these timestamps. " +
		"To fix the cause, check the device's time zone and NTP settings"
}
