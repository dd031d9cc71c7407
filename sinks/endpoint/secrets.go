package endpoint

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"signalbox/internal/conceal"
	"signalbox/internal/httpcall"
	"signalbox/internal/secretfile"
)

// access is the part of an endpoint's settings that may be kept in files, as it was last read.
type access struct {
	address *address
	host    string // the only part of the URL that may be shown
	headers map[string]string
	proxy   *url.URL // nil if the environment decides

	// secrets has the parts of these settings that a response may echo, and that must not appear in errors.
	secrets *conceal.Secrets
}

// readSecrets reads and validates the URL, the proxy and the headers. After an error, the former ones stay.
func (s *sender) readSecrets() error {
	a := &access{headers: map[string]string{}, secrets: &conceal.Secrets{}}

	text, err := secretfile.Read(s.opt.URL)
	if err == nil {
		a.address, err = parseAddress(text)
	}
	if err != nil {
		return fmt.Errorf("url: %w", err)
	}
	if former := s.access.Load(); former != nil && !slices.Equal(former.address.columns, a.address.columns) {
		return errors.New("url: its file now has other placeholders; restart the node")
	}
	a.host = conceal.Origin(text)
	a.secrets.AddURL(text)

	if text, err = secretfile.Read(s.opt.Proxy); err != nil {
		return fmt.Errorf("proxy: %w", err)
	}
	if text != "" {
		a.proxy, err = url.Parse(text)
		if err != nil || a.proxy.Host == "" || !slices.Contains([]string{"http", "https", "socks5"}, a.proxy.Scheme) {
			return errors.New("proxy is a URL such as http://proxy.example.org:3128, or one with https:// or socks5://")
		}
		a.secrets.AddURL(text)
	}

	for _, name := range slices.Sorted(maps.Keys(s.opt.Headers)) {
		value, err := secretfile.ReadHeader(s.opt.Headers[name])
		if err == nil {
			err = httpcall.CheckHeader(name, value)
		}
		if err != nil {
			return fmt.Errorf("headers: %w", err)
		}
		a.headers[name] = value
		a.secrets.AddHeader(name, value)
	}

	s.access.Store(a)
	return nil
}

func (s *sender) host() string { return s.access.Load().host }

// proxy implements http.Transport.Proxy.
func (s *sender) proxy(r *http.Request) (*url.URL, error) {
	if u := s.access.Load().proxy; u != nil {
		return u, nil
	}
	return http.ProxyFromEnvironment(r)
}
