package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"signalbox/edge/source"
)

const requestTimeout = 10 * time.Second

// logins returns the SASL mechanisms to try.
func logins(cfg *source.Config) ([]sasl.Mechanism, error) {
	user := scram.Auth{User: cfg.Username, Pass: cfg.Password}
	all := []sasl.Mechanism{user.AsSha512Mechanism(), user.AsSha256Mechanism(),
		plain.Auth{User: cfg.Username, Pass: cfg.Password}.AsMechanism()}
	chosen := slices.IndexFunc(all, func(m sasl.Mechanism) bool { return strings.EqualFold(m.Name(), cfg.SASL) })

	switch {
	case cfg.SASL == "" && cfg.Username == "":
		return nil, nil
	case cfg.SASL == "":
		return all, nil
	case chosen < 0 || cfg.Username == "":
		return nil, fmt.Errorf("sasl is %q: it must be SCRAM-SHA-512, SCRAM-SHA-256 or PLAIN, with a username", cfg.SASL)
	}
	return all[chosen : chosen+1], nil
}

// login returns a client that has reached a broker. It tries the SASL mechanisms one at a time, because the library
// would take the first that the broker offers, and the user may have credentials only for another one.
func (s *Source) login(ctx context.Context) (*kgo.Client, error) {
	var refused error
	for range max(1, len(s.logins)) {
		c, err := s.newClient(kgo.RetryTimeout(time.Second))
		if err != nil {
			return nil, err
		}
		if err = c.Ping(ctx); err == nil {
			return c, nil
		}

		c.Close()
		if len(s.logins) > 1 {
			s.logins = append(s.logins[1:], s.logins[0])
		}
		if refused == nil || errors.Is(err, kerr.SaslAuthenticationFailed) {
			refused = err
		}
	}
	return nil, refused
}

func (s *Source) newClient(options ...kgo.Opt) (*kgo.Client, error) {
	options = append(options, kgo.SeedBrokers(s.brokers()...), kgo.ClientID("signalbox"),
		kgo.DialTimeout(requestTimeout), kgo.MetadataMinAge(probeEvery))

	if s.at.Scheme == "kafkas" || s.cfg.CA != "" {
		conf, _, err := s.cfg.Client()
		if err != nil {
			return nil, errors.Join(source.ErrNever, err)
		}
		options = append(options, kgo.DialTLSConfig(conf))
	}
	if len(s.logins) > 0 {
		options = append(options, kgo.SASL(s.logins[0]))
	}

	c, err := kgo.NewClient(options...)
	if err != nil {
		return nil, errors.Join(source.ErrNever, err)
	}
	return c, nil
}

func (s *Source) brokers() (out []string) {
	for b := range strings.SplitSeq(s.at.Host, ",") {
		if _, _, err := net.SplitHostPort(b); err != nil {
			b = net.JoinHostPort(b, "9092")
		}
		out = append(out, b)
	}
	return out
}
