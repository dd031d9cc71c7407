package edge

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/source"
	"signalbox/edge/source/mqtt"
)

// openSources opens everything that messages come from.
func (in *intake) openSources(kinds source.Kinds) error {
	var list []source.Source
	if len(in.cfg.MQTT.Brokers) > 0 {
		src, err := in.openBroker()
		if err != nil {
			return err
		}
		list = append(list, src)
	}

	names := map[string]bool{}
	for i, c := range in.cfg.Sources {
		env := in.sourceEnv(c.StorageKey())
		if names[c.Called()] { // the addresses differ only in what is concealed
			c.Name = fmt.Sprintf("%s #%d", c.Called(), i+1)
		}
		names[c.Called()] = true
		src, err := kinds.Open(c, env)
		if err != nil {
			return fmt.Errorf("sources: %d: %w", i+1, err)
		}
		list = append(list, src)
	}

	in.sources, in.source = list, source.Several(list)
	return nil
}

// sourceEnv returns the environment of the source that stores its positions under key.
func (in *intake) sourceEnv(key string) source.Env {
	store := func(positions map[string]string) error {
		var list []source.Position
		for part, at := range positions {
			list = append(list, source.Position{Source: key, Part: part, At: at})
		}
		return in.spool.SetPositions(list)
	}
	declared := func(topic string) (string, int) { return in.sharedDecoder.Load().Declared(topic) }
	return source.Env{Agent: in.cfg.Agent, Positions: in.spool.Positions().Of(key), Log: in.log, Store: store, Mapping: declared}
}

// configOf returns the entry of sources that a message comes from, or nil for the MQTT broker.
func (in *intake) configOf(m *source.Message) *source.Config {
	// in.sources has the broker, if there is one, before the entries of the configuration.
	if i := m.Origin - (len(in.sources) - len(in.cfg.Sources)); i >= 0 {
		return &in.cfg.Sources[i]
	}
	return nil
}

// positions returns the positions after a group of messages, as the spool stores them.
func (in *intake) positions(msgs []source.Message) []source.Position {
	list := in.source.Positions(msgs)
	if c := in.configOf(&msgs[0]); c != nil {
		key := c.StorageKey()
		for i := range list {
			list[i].Source = key
		}
	}
	return list
}

// receipts returns the receipts of a group of messages, if they come from the MQTT broker.
func (in *intake) receipts(msgs []source.Message) []byte {
	if in.configOf(&msgs[0]) != nil {
		return nil
	}
	return in.broker.Receipts(msgs)
}

// sourceStatus returns the status of a source with its lag.
func sourceStatus(src source.Source) source.Status {
	status := src.Status()
	for _, p := range source.ProgressOf(src) {
		status.Lag += p.Lag
		if p.State == source.Behind && !p.Time.IsZero() {
			status.LagSeconds = max(status.LagSeconds, uint64(max(0, time.Since(p.Time)/time.Second)))
		}
	}
	return status
}

func (in *intake) openBroker() (source.Source, error) {
	src, err := mqtt.New(in.cfg.MQTT, in.decoder.Filters(), time.Now, newRand())
	if err != nil {
		return nil, err
	}

	src.Watch, src.MaxPayload = func(err error) { in.brokerSeen(src, err) }, in.decoder.MaxBytes()
	src.Known = func(topic string) { in.sharedDecoder.Load().Known(topic) }
	if in.samples != nil {
		src.MaxPayload = decode.MaxPayloadBytes // max_bytes may rise while the connection stands
	}

	in.broker = src
	return src, src.Remember(filepath.Join(in.cfg.DataDir, "receipts"), in.receiptStore())
}

// receiptStore returns the receipts that earlier processes have stored with their readings and samples.
func (in *intake) receiptStore() mqtt.ReceiptStore {
	state := in.spool.State()
	store := mqtt.ReceiptStore{Logs: [][]byte{in.spool.Receipts()}, Add: in.spool.AddReceipts,
		End: mqtt.StoredEnd{NextRecord: in.spool.NextNumber(), Epoch: state.Epoch, NextSeq: state.NextSeq}}
	if in.reducer != nil {
		store.Logs = append(store.Logs, in.reducer.store.Receipts())
		store.End.LastEntry = in.reducer.last
	}
	return store
}

// brokerSeen is called on the MQTT source's goroutine when it has subscribed, or with an error when the broker is
// unreachable.
func (in *intake) brokerSeen(src *mqtt.Source, err error) {
	in.post(func() { in.progress.sourceLimit() }) // an outage may be shorter than a heartbeat
	if err != nil {
		in.log.Warn("broker unreachable, retrying; it queues messages for this agent's session", "error", err)
		return
	}
	if refused := src.Stats().Refused; len(refused) > 0 {
		in.log.Warn("some topics are not read", "error", mqtt.Refused(refused))
	}
	in.post(func() {
		in.decoder.Lost(in.clock.stamp(time.Now()))
		in.serveSparkplug()
		in.subscribed()
	})
	in.log.Info("subscribed to the broker", "brokers", in.cfg.MQTT.Redacted(), "topics", in.sharedDecoder.Load().Filters())
}

// ClientID returns the agent's MQTT client ID, or "" if it has no broker.
func (a *Agent) ClientID() string {
	if a.intake.broker == nil {
		return ""
	}
	return a.intake.broker.Stats().ClientID
}

// validateSources returns what is wrong with the settings of the broker and the other sources.
func (c *Config) validateSources() error {
	var errs []error
	names := map[string]bool{}
	for i := range c.Sources {
		s := &c.Sources[i]
		err := s.Validate()
		if err == nil && names[s.StorageKey()] {
			err = fmt.Errorf("%s is listed twice: give each source a unique name", s.Called())
		}
		names[s.StorageKey()] = true
		if err != nil {
			errs = append(errs, fmt.Errorf("sources: %d: %w", i+1, err))
		}
	}

	if len(c.MQTT.Brokers) > 0 || len(c.Sources) == 0 {
		errs = append(errs, c.MQTT.Validate())
	}
	return errors.Join(errs...)
}

// keepsClocks reports whether a mapping has clock: keep.
func (c *Config) keepsClocks() bool {
	return slices.ContainsFunc(c.Mappings, func(m decode.Mapping) bool { return m.Time.Clock == "keep" })
}

// mappings returns the configured mappings, or the default one. If a source listens for HTTP, it adds a mapping for the
// InfluxDB write API, so that users need to configure none.
func (c *Config) mappings() []decode.Mapping {
	list := c.Mappings
	if len(list) == 0 && len(c.MQTT.Brokers) > 0 {
		list = []decode.Mapping{{Topic: "fleet/+/telemetry"}}
	}
	for i := range c.Sources {
		if u, err := c.Sources[i].Parse(); err == nil && c.Sources[i].Listen != "" && strings.HasPrefix(u.Scheme, "http") {
			more := append(list[:len(list):len(list)], decode.Mapping{Topic: source.WriteTopic + "/#"})
			if _, err := decode.New(more); err == nil { // otherwise a mapping already covers the topic, or is invalid itself
				return more
			}
		}
	}
	return list
}

func (in *intake) sourceNames() (out []string) {
	for _, s := range in.sources {
		out = append(out, s.Status().Name)
	}
	return out
}
