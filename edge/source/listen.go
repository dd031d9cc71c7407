package source

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"sync"

	"signalbox/internal/panics"
)

// ListenTCP opens the port of a listening source, with TLS if a certificate is configured.
func (c *Config) ListenTCP(u *url.URL) (net.Listener, error) {
	var conf *tls.Config
	switch {
	case c.Cert != "":
		var err error
		if conf, err = c.ServerOfDevices(); err != nil {
			return nil, errors.Join(ErrNever, err)
		}
	case u.Scheme == "https":
		return nil, errors.Join(ErrNever, errors.New("https:// needs cert_file and key_file"))
	}

	l, err := net.Listen("tcp", u.Host)
	if err != nil || conf == nil {
		return l, err
	}
	return tls.NewListener(l, conf), nil
}

// Accept calls take for each connection of a listener, in its own goroutine, until ctx ends or the listener fails. It
// closes the listener, and waits for those calls before it returns.
func (q *Queue) Accept(ctx context.Context, l net.Listener, take func(context.Context, net.Conn)) error {
	ctx, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	context.AfterFunc(ctx, func() { l.Close() })

	q.Up()
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		wg.Go(func() {
			defer panics.Process(nil).Recover("a connection", nil)
			take(ctx, c)
		})
	}
}

// together calls read concurrently for each name. When one call returns, it cancels the others. It waits for all of
// them, and returns the first error.
func together(ctx context.Context, names []string, read func(ctx context.Context, name string) error) (first error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	ended := make(chan error, len(names))
	for _, name := range names {
		go func() { ended <- read(ctx, name) }()
	}

	for range names {
		first = cmp.Or(first, <-ended)
		stop()
	}
	return first
}

// Loopback reports whether a host is reachable only from this machine.
func Loopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || (ip != nil && ip.IsLoopback())
}
