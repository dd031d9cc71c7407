package main

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover"
	"signalbox/cmd/signalbox/sources"
	"signalbox/edge/recording"
	"signalbox/edge/source"
	"signalbox/internal/errcode"
)

// brokerSchemes are the URL schemes of MQTT brokers.
var brokerSchemes = []string{"mqtt", "tcp", "mqtts", "ssl", "tls", "ws", "wss"}

// otherSource returns the configuration of the source at address. ok is false if the address is that of an MQTT broker.
func (b *brokerFlags) otherSource(address string) (cfg source.Config, ok bool) {
	if b.source != nil {
		return *b.source, true
	}

	scheme, _, hasScheme := strings.Cut(address, "://")
	if b.wait {
		cfg.Listen = address
	} else {
		cfg.URL = address
		if !hasScheme || slices.Contains(brokerSchemes, scheme) {
			return cfg, false
		}
	}

	if !slices.Equal(b.topics, []string{"#"}) {
		cfg.Topics = b.topics
	}
	cfg.Username = b.broker.Username
	cfg.Password = os.Getenv(sourcePassword)
	cfg.CA = b.broker.CA
	cfg.Cert = b.broker.Cert
	cfg.Key = b.broker.Key
	cfg.Registry = cmp.Or(b.registry, os.Getenv(sourceRegistry))
	return cfg, true
}

// sourcePassword is the variable with the password of a source that is not a broker.
const sourcePassword = "SIGNALBOX_SOURCE_PASSWORD"

// sourceRegistry is the variable with the URL of a schema registry, which may contain a password.
const sourceRegistry = "SIGNALBOX_SOURCE_REGISTRY"

// listenOther passes the messages of a source other than MQTT to hear, until ctx ends or length has passed. It
// acknowledges messages only while recording, so that discover takes none away from other consumers. At the end it
// describes the source in b.broker.Source, for edge.yaml.
func (b *brokerFlags) listenOther(
	ctx context.Context, talk *dialog, cfg source.Config, length time.Duration, hear func(recording.Message), progress func() string,
) error {
	if cfg.Username != "" && cfg.Password == "" && talk.in != nil {
		var err error
		if cfg.Password, err = talk.secret("Password of " + cfg.Username + ":"); err != nil {
			return err
		}
	}

	src, err := sources.All().Open(cfg, source.Env{Agent: "look", Look: true, Log: slog.New(slog.NewTextHandler(talk.err, nil))})
	if err != nil {
		return errcode.Errorf(errcode.Invalid, "%w", err)
	}

	fmt.Fprintf(talk.err, "Listening to %s. Press Ctrl-C to stop.\n", cfg.Called())
	defer showProgress(talk, progress)()
	if length > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, length)
		defer stop()
	}

	ended := make(chan error, 1)
	go func() { ended <- src.Run(ctx) }()
	topics := map[string]bool{}
	for {
		select {
		case err := <-ended:
			b.broker.Source = &discover.Source{Address: address(&cfg), Listen: b.wait, Topics: cfg.Topics, Password: cfg.Password != ""}
			b.broker.Source.Registry = cfg.Registry
			if strings.Contains(cfg.Registry, "@") { // keep the URL's password out of edge.yaml
				b.broker.Source.Registry = "env:" + sourceRegistry
			}
			if cfg.Topics == nil && (strings.HasPrefix(cfg.URL, "kafka") || strings.HasPrefix(cfg.URL, "kinesis")) {
				for t := range topics {
					b.broker.Source.Topics = append(b.broker.Source.Topics, t)
				}
				slices.Sort(b.broker.Source.Topics)
			}
			return err
		case <-src.Ready():
			const maxMessages, maxBytes = 1000, 1 << 20
			msgs := src.Take(nil, maxMessages, maxBytes)
			for _, m := range msgs {
				topics[m.Topic] = true
				hear(forRecording(&m))
			}

			// A sender does not repeat what is acknowledged, so signalbox record must have written the messages first.
			if b.flush != nil && len(msgs) > 0 && b.flush() == nil {
				src.Ack(msgs)
			}
		}
	}
}

func forRecording(m *source.Message) recording.Message {
	out := recording.Message{Topic: m.Topic, Payload: m.Payload, At: m.At, QoS: 1, Key: m.Key, Headers: m.Headers}
	if m.Sent > 0 {
		out.Sent = time.Unix(0, m.Sent)
	}
	return out
}

// address returns the source's address without its password, for edge.yaml.
func address(cfg *source.Config) string {
	u, err := url.Parse(cfg.Address())
	if err != nil {
		return cfg.Address()
	}
	if u.User != nil {
		u.User = url.User(u.User.Username())
	}
	return u.String()
}
