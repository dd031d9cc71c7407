// Package lines reads lines of text from incoming TCP connections, from UDP datagrams, or from a TCP server that it
// connects to.
//
// A line is always delivered whole, and a slow disk applies backpressure to TCP senders. Lines are not acknowledged, so
// those that were read but not yet stored are lost if the agent is killed.
package lines

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/url"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"signalbox/edge/decode/lineproto"
	"signalbox/edge/decode/transcode"
	"signalbox/edge/source"
	"signalbox/edge/source/linereader"
)

// A line beyond maxLine is dropped, and a connection beyond maxConnections is refused. Both are counted.
const (
	maxLine        = 1 << 20 // bytes; no mapping accepts more
	maxConnections = 10_000
	maxTogether    = 1000    // lines that are queued at once
	datagramBuffer = 4 << 20 // size of the UDP receive buffer to request from the kernel
)

// Source reads lines.
type Source struct {
	*source.Numbered
	cfg    source.Config
	env    source.Env
	at     *url.URL
	topic  string
	format string       // the format of the topic's mapping; empty if it has none
	port   atomic.Int64 // the local UDP port; 0 for TCP
}

// Open creates the source for listen: tcp://, listen: udp:// or url: lines://.
func Open(cfg source.Config, env source.Env) (source.Source, error) {
	at, err := cfg.Parse()
	if err != nil {
		return nil, err
	}
	s := &Source{Numbered: source.NewNumbered(&cfg, env.Positions), cfg: cfg, env: env, at: at, topic: cfg.Message(at.Scheme, "")}
	s.format, _ = env.Declared(s.topic)
	return s, nil
}

// Run implements source.Source.
func (s *Source) Run(ctx context.Context) error {
	serve := map[string]func(context.Context) error{"tcp": s.listen, "udp": s.listenUDP, "lines": s.connect}[s.at.Scheme]
	return s.Keep(ctx, s.env.Log, serve)
}

// listen accepts TCP connections until ctx ends.
func (s *Source) listen(ctx context.Context) error {
	l, err := s.cfg.ListenTCP(s.at)
	if err != nil {
		return err
	}

	room := make(chan struct{}, maxConnections)
	return s.Accept(ctx, l, func(ctx context.Context, c net.Conn) {
		select {
		case room <- struct{}{}:
			_ = s.read(ctx, c) // The sender either knows why the connection ended, or is gone.
			<-room
		default:
			s.Refused("connections")
			c.Close()
		}
	})
}

// connect reads from a TCP server, with TLS if a CA or certificate is configured.
func (s *Source) connect(ctx context.Context) error {
	var dial interface {
		DialContext(ctx context.Context, network, addr string) (net.Conn, error)
	} = &net.Dialer{Timeout: 10 * time.Second}
	if s.cfg.CA != "" || s.cfg.Cert != "" {
		conf, _, err := s.cfg.Client()
		if err != nil {
			return errors.Join(source.ErrNever, err)
		}
		dial = &tls.Dialer{NetDialer: &net.Dialer{Timeout: 10 * time.Second}, Config: conf}
	}

	c, err := dial.DialContext(ctx, "tcp", s.at.Host)
	if err != nil {
		return err
	}
	s.Up()
	return s.read(ctx, c)
}

// read queues the lines of a connection until it ends.
func (s *Source) read(ctx context.Context, c net.Conn) error {
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { c.Close() })
	defer stop()

	in := linereader.New(c, maxLine)
	sender := host(c.RemoteAddr())
	for {
		// Wait for one line, and add those that are already buffered.
		var msgs []source.Message
		var err error
		for err == nil && (len(msgs) == 0 || (in.Buffered() && len(msgs) < maxTogether)) {
			var text []byte
			if text, err = s.readLine(in); len(text) > 0 {
				msgs = append(msgs, s.message(sender, text))
			}
		}

		if perr := s.Put(ctx, msgs...); perr != nil {
			return perr
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (s *Source) message(sender string, text []byte) source.Message {
	m := source.Message{Topic: s.topic, Payload: text}
	s.Count(sender, &m)
	return m
}

func host(a net.Addr) string {
	h, _, _ := net.SplitHostPort(a.String())
	return h
}

// readLine reads one line. After an orderly close, an unterminated last line is accepted unless framing is set. After a
// broken connection, it is counted as lost.
func (s *Source) readLine(in *linereader.Reader) ([]byte, error) {
	text, err := in.Next()
	switch {
	case errors.Is(err, linereader.ErrTooLong):
		s.Lost("too_long", 1)
		return nil, nil
	case err == io.EOF && s.cfg.Framing == "":
		return in.Tail(), err
	case len(in.Tail()) > 0:
		s.Lost("partial_line", 1)
	}
	return text, err
}

// listenUDP receives datagrams until ctx ends. Each holds either lines or a single document.
func (s *Source) listenUDP(ctx context.Context) error {
	c, err := net.ListenPacket("udp", s.at.Host)
	if err != nil {
		return err
	}
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { c.Close() })
	defer stop()

	if u, ok := c.(*net.UDPConn); ok {
		// The kernel may grant less. A burst then overflows sooner, and the loss is counted.
		_ = u.SetReadBuffer(datagramBuffer)
	}
	s.rememberPort(c)
	s.Up()

	b := make([]byte, 64<<10)
	for {
		n, from, err := c.ReadFrom(b)
		if err != nil {
			return err
		}

		var msgs []source.Message
		for _, text := range s.split(b[:n]) {
			msgs = append(msgs, s.message(host(from), bytes.Clone(text)))
		}
		if len(msgs) > 0 && !s.Offer(msgs...) {
			s.Lost("full", len(msgs))
		}
	}
}

// isOneMessage reports whether a datagram is one message rather than a list of lines.
func (s *Source) isOneMessage(datagram []byte) bool {
	if s.cfg.Framing != "" {
		return s.cfg.Framing == "datagram"
	}
	switch s.format {
	case "bytes", "cbor", "msgpack", "protobuf", "senml", "sparkplug":
		return true
	case "json": // This is either one document over several lines, or one document per line.
		return json.Valid(datagram)
	case "": // The record and discover commands have no mapping yet.
		return json.Valid(datagram) || !utf8.Valid(datagram) || transcode.Binary(datagram)
	}
	return false
}

func (s *Source) split(datagram []byte) (out [][]byte) {
	if s.isOneMessage(datagram) {
		return [][]byte{datagram}
	}

	lines := bytes.Lines
	if s.format == "line_protocol" {
		lines = lineproto.Lines
	}
	for text := range lines(datagram) {
		text = bytes.TrimRight(text, "\r\n")
		if len(text) > 0 {
			out = append(out, text)
		}
	}
	return out
}
