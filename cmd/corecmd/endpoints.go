package corecmd

import (
	"slices"

	"signalbox/internal/certs"
	"signalbox/internal/errcode"
	"signalbox/sinks"
	"signalbox/sinks/endpoint"
)

type endpointConfig struct {
	endpoint.Options `yaml:",inline"`
	Files            certs.Files `yaml:"tls" help:"for a private CA, or a client certificate"`
}

// openEndpoints returns one sink for each endpoint. None of them connects.
func openEndpoints(all []endpointConfig) (opened []sinks.Sink, err error) {
	for i, cfg := range all {
		if slices.ContainsFunc(all[:i], func(other endpointConfig) bool { return other.Name == cfg.Name }) {
			return nil, errcode.Errorf(errcode.Invalid, "endpoints: two of them are called %q: rename one", cfg.Name)
		}
		if cfg.TLS, _, err = cfg.Files.Client(); err != nil {
			return nil, errcode.Errorf(errcode.Invalid, "endpoints: %q: tls: %w", cfg.Name, err)
		}

		sink, err := endpoint.Open(cfg.Options)
		if err != nil {
			return nil, errcode.Errorf(errcode.Invalid, "endpoints: %q: %w", cfg.Name, err)
		}
		opened = append(opened, sink)
	}
	return opened, nil
}
