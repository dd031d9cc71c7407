package edge

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/mqtt"
	"signalbox/edge/source"
)

// openSources opens everything that messages come from.
func (a *Agent) openSources(kinds source.Kinds) error {
	var list []source.Source
	if len(a.cfg.MQTT.Brokers) > 0 {
		src, err := a.openBroker()
		if err != nil {
			return err
		}
		list = append(list, src)
	}
	names := map[string]bool{}
	for i, c := range a.cfg.Sources {
		env := a.sourceEnv(c.StorageKey())
		if names[c.Called()] { // the addresses differ only in what is redacted
			c.Name = fmt.Sprintf("%s #%d", c.Called(), i+1)
		}
		names[c.Called()] = true
		src, err := kinds.Open(c, env)
		if err != nil {
			return fmt.Errorf("sources: %d: %w", i+1, err)
		}
		list = append(list, src)
	}
	a.sources, a.source = list, source.Several(list)
	return nil
}

func (a *Agent) sourceEnv(key string) source.Env {
	store := func(positions map[string]string) error {
		var list []source.Position
		for part, at := range positions {
			list = append(list, source.Position{Source: key, Part: part, At: at})
		}
		return a.spool.SetPositions(list)
	}
	declared := func(topic string) (string, int) { return a.sharedDecoder.Load().Declared(topic) }
	return source.Env{Agent: a.cfg.Agent, Positions: a.spool.Positions().Of(key), Log: a.log, Store: store, Mapping: declared}
}

// configOf returns the entry of sources that a message comes from, or nil for the MQTT broker.
func (a *Agent) configOf(m *source.Message) *source.Config {
	if i := m.Origin - (len(a.sources) - len(a.cfg.Sources)); i >= 0 {
		return &a.cfg.Sources[i]
	}
	return nil
}

// positions returns the positions after a group of messages, as the spool stores them.
func (a *Agent) positions(msgs []source.Message) []source.Position {
	list := a.source.Positions(msgs)
	if c := a.configOf(&msgs[0]); c != nil {
		key := c.StorageKey()
		for i := range list {
			list[i].Source = key
		}
	}
	return list
}

// sourceStatus returns the status of a source with its lag.
func sourceStatus(src source.Source) source.Status {
	status := src.Status()
	for _, p := range source.ProgressOf(src) {
		if status.Lag += p.Lag; p.State == source.Behind && !p.Time.IsZero() {
			status.LagSeconds = max(status.LagSeconds, uint64(max(0, time.Since(p.Time)/time.Second)))
		}
	}
	return status
}

func (a *Agent) openBroker() (source.Source, error) {
	src, err := mqtt.New(a.cfg.MQTT, a.decoder.Filters(), time.Now, newRand())
	if err != nil {
		return nil, err
	}
	src.Watch, src.MaxPayload = func(err error) { a.brokerSeen(src, err) }, a.decoder.MaxBytes()
	src.Known = func(topic string) { a.sharedDecoder.Load().Known(topic) }
	if a.managed != nil {
		src.MaxPayload = decode.MaxPayloadBytes // max_bytes may rise while the connection stands
	}
	st, number := a.spool.State(), a.spool.NextNumber()
	err = src.Remember(filepath.Join(a.cfg.DataDir, "receipts"), func(p source.Place) bool {
		if p.Seq == 0 {
			return p.Number < number
		}
		return p.Epoch < st.Epoch || p.Epoch == st.Epoch && p.Seq < st.NextSeq
	})
	a.broker = src
	return src, err
}

func (a *Agent) brokerSeen(src *mqtt.Source, err error) {
	a.post(func() { a.sourceLimit() }) // an outage may be shorter than a heartbeat
	if err != nil {
		a.log.Warn("no broker; it keeps what is sent for this agent's session, the next attempt follows", "error", err)
		return
	}
	if refused := src.Stats().Refused; len(refused) > 0 {
		a.log.Warn("some topics are not read", "error", mqtt.Refused(refused))
	}
	a.post(func() { a.decoder.Lost(a.loop.clock.stamp(time.Now())); a.answer(); a.report() })
	a.log.Info("subscribed to the broker", "brokers", a.cfg.MQTT.Redacted(), "topics", a.sharedDecoder.Load().Filters())
}

// ClientID is the one that the broker knows; "" = there is no broker.
func (a *Agent) ClientID() string {
	if a.broker == nil {
		return ""
	}
	return a.broker.Stats().ClientID
}

// validateSources returns what is wrong with the places that messages come from.
func (c *Config) validateSources() error {
	var errs []error
	names := map[string]bool{}
	for i := range c.Sources {
		s := &c.Sources[i]
		err := s.Validate()
		if err == nil && names[s.StorageKey()] {
			err = fmt.Errorf("%s is there twice: give each a name of its own", s.Called())
		}
		if names[s.StorageKey()] = true; err != nil {
			errs = append(errs, fmt.Errorf("sources: %d: %w", i+1, err))
		}
	}
	if len(c.MQTT.Brokers) > 0 || len(c.Sources) == 0 {
		errs = append(errs, c.MQTT.Validate())
	}
	return errors.Join(errs...)
}

// mappings are those of the file. Lines that come by the write API of InfluxDB need none.
func (c *Config) mappings() []decode.Mapping {
	list := c.Mappings
	if len(list) == 0 && len(c.MQTT.Brokers) > 0 {
		list = []decode.Mapping{{Topic: "fleet/+/telemetry"}}
	}
	for i := range c.Sources {
		if u, err := c.Sources[i].Parse(); err == nil && c.Sources[i].Listen != "" && strings.HasPrefix(u.Scheme, "http") {
			more := append(list[:len(list):len(list)], decode.Mapping{Topic: source.WriteTopic + "/#"})
			if _, err := decode.New(more); err == nil { // otherwise a mapping has them already, or is wrong itself
				return more
			}
		}
	}
	return list
}

func (a *Agent) sourceNames() (out []string) {
	for _, s := range a.sources {
		out = append(out, s.Status().Name)
	}
	return out
}
