package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"signalbox/cmd/config"
	"signalbox/cmd/signalbox/discover"
	"signalbox/edge/decode/sparkplug"
	"signalbox/edge/recording"
	"signalbox/edge/source"
	"signalbox/edge/source/mqtt"
	"signalbox/internal/conceal"
	"signalbox/internal/errcode"
	"signalbox/internal/wording"
)

func recordCommand() *cobra.Command {
	var b brokerFlags
	var listen time.Duration
	c := &cobra.Command{Use: "record BROKER FILE", Short: "Record messages to a file, for discover and replay", Args: cobra.ExactArgs(2),
		Long: `Record messages to a file, one per line, with topic, receive time and retained flag.

signalbox discover FILE and signalbox replay --edge edge.yaml read the recording. An existing file
is appended to. During a disconnection, the broker queues QoS 1 and 2 messages.

BROKER can be any source in docs/sources.md, for example kafka://10.0.0.5:9092.`}
	b.flags(c)
	config.DurationVar(c.Flags(), &listen, "for", 0, "how long to record; 0 = until ctrl-C")

	c.RunE = func(c *cobra.Command, args []string) error {
		talk := newDialog(c)
		file, err := openRecording(args[1])
		if err != nil {
			return err
		}
		defer file.Close()

		b.session = sessionOf(args[1])
		ctx, stop := context.WithCancelCause(c.Context())
		defer stop(nil)

		// mu guards n, buffer and w. The progress callback runs in its own goroutine, and flushes the buffer once a
		// second.
		var mu sync.Mutex
		n := 0
		buffer := bufio.NewWriterSize(file, 64<<10)
		w := recording.NewMessageWriter(buffer)
		b.flush = func() error {
			mu.Lock()
			defer mu.Unlock()
			err := buffer.Flush()
			if err != nil {
				stop(err)
			}
			return err
		}
		err = b.listen(ctx, talk, args[0], listen, func(m recording.Message) {
			mu.Lock()
			defer mu.Unlock()
			if err := w.Write(m); err != nil {
				stop(err)
			}
			n++
		}, func() string {
			mu.Lock()
			defer mu.Unlock()
			if err := buffer.Flush(); err != nil {
				stop(err)
			}
			return wording.Count(n, "message")
		})

		mu.Lock()
		defer mu.Unlock()
		if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
			err = errors.Join(err, cause)
		}
		if err = errors.Join(err, buffer.Flush(), file.Sync()); err == nil {
			fmt.Fprintf(talk.out, "%s: %s\n", args[1], wording.Count(n, "message"))
		}
		return err
	}
	return c
}

// openRecording opens a file for appending. If a killed process has left the last line unfinished, it adds the missing
// newline.
func openRecording(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}

	info, err := file.Stat()
	last := []byte{'\n'}
	if err == nil && info.Mode().IsRegular() && info.Size() > 0 {
		_, err = file.ReadAt(last, info.Size()-1)
	}
	if err == nil && last[0] != '\n' {
		_, err = file.WriteString("\n")
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// sessionOf returns the MQTT client ID for recording to a file. It depends only on the host name and the path, so a
// restarted recording resumes its session and gets the messages that it missed.
func sessionOf(file string) string {
	host, _ := os.Hostname()
	if path, err := filepath.Abs(file); err == nil {
		file = path
	}
	return fmt.Sprintf("signalbox-%08x", crc32.ChecksumIEEE([]byte(host+":"+file)))
}

// brokerFlags say how discover and record reach a broker or another source.
type brokerFlags struct {
	topics   []string
	broker   discover.Broker // the connection settings for edge.yaml
	wait     bool            // --listen: accept messages at the address instead of connecting to it
	source   *source.Config  // the project's source if that is not an MQTT broker, or nil
	registry string          // URL of a schema registry

	// session is the client ID under which the broker queues messages during a disconnection. It is "" for no
	// persistent session.
	session string
	// flush writes the messages heard so far to the recording, and ends the recording if that fails. It is nil unless
	// the command records.
	flush func() error
	// password is to be saved beside edge.yaml. It is "" if there is none, or if it comes from the environment.
	password string

	schema  string          // .proto file of binary messages
	earlier map[string]bool // topics for which --add uses messages that signalbox up has saved
}

func (b *brokerFlags) flags(c *cobra.Command) {
	f := c.Flags()
	f.StringArrayVar(&b.topics, "topic", []string{"#"}, "topic filter to subscribe to (repeatable)")
	f.BoolVar(&b.wait, "listen", false, "listen on the address instead of connecting: http://127.0.0.1:8086, tcp://, udp:// or zmq://")
	f.StringVar(&b.broker.Username, "user", "", "broker username; prompts for the password")
	f.StringVar(&b.registry, "registry", "", "URL of the schema registry of a Kafka source; default $"+sourceRegistry)
	f.StringVar(&b.broker.CA, "ca-file", "", "CA certificate, for a broker with a private CA")
	f.StringVar(&b.broker.Cert, "cert-file", "", "client certificate")
	f.StringVar(&b.broker.Key, "key-file", "", "client private key")
}

// settings builds the MQTT configuration from the address, the flags and the agent's environment variables, so that
// this command reaches the broker in the same way as the agent. It may prompt for a password.
func (b *brokerFlags) settings(talk *dialog, address string) (cfg mqtt.Config, err error) {
	if err := config.Load(&cfg, config.Source{EnvPrefix: "SIGNALBOX_EDGE_MQTT_"}); err != nil {
		return cfg, err
	}

	at, err := brokerURL(address)
	if err != nil {
		return cfg, err
	}
	if at.User != nil {
		b.broker.Username = at.User.Username()
		b.password, _ = at.User.Password()
		at.User = nil
	}
	b.broker.URL = at.String()
	cfg.Brokers, cfg.ClientID = []string{b.broker.URL}, cmp.Or(b.session, fmt.Sprintf("signalbox-%08x", rand.Uint32()))

	// A flag overrides the environment. The paths are made absolute, because the agent may run in another folder.
	for _, p := range []struct{ flag, to *string }{{&b.broker.CA, &cfg.CA}, {&b.broker.Cert, &cfg.Cert}, {&b.broker.Key, &cfg.Key}} {
		*p.flag = cmp.Or(*p.flag, *p.to)
		if *p.flag != "" {
			if *p.flag, err = filepath.Abs(*p.flag); err != nil {
				return cfg, err
			}
		}
		*p.to = *p.flag
	}

	if b.broker.Username != "" {
		cfg.Username = b.broker.Username
		if b.password == "" && cfg.Password == "" && talk.in != nil {
			b.password, err = talk.secret("Password of " + b.broker.Username + " at the broker:")
		}
	}
	if b.password != "" {
		cfg.Password = b.password
	}
	return cfg, err
}

// brokerURL parses a broker address, normalizes its scheme, and adds a missing scheme or port.
func brokerURL(address string) (*url.URL, error) {
	if !strings.Contains(address, "://") {
		scheme := "tcp://"
		if strings.HasSuffix(address, ":8883") {
			scheme = "ssl://"
		}
		address = scheme + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" {
		return nil, errcode.Errorf(errcode.Invalid, "%s is neither a file nor the address of a broker: "+
			"write 10.0.0.5, mqtt://10.0.0.5:1883 or mqtts://broker.example.com", address)
	}

	kinds := map[string]struct{ scheme, port string }{
		"mqtt": {"tcp", "1883"}, "tcp": {"tcp", "1883"},
		"mqtts": {"ssl", "8883"}, "ssl": {"ssl", "8883"}, "tls": {"ssl", "8883"},
		"ws": {"ws", "80"}, "wss": {"wss", "443"},
	}
	kind, ok := kinds[u.Scheme]
	if !ok {
		return nil, errcode.Errorf(errcode.Invalid, "%s://: unsupported scheme; use mqtt://, or mqtts:// for TLS",
			u.Scheme)
	}

	u.Scheme = kind.scheme
	if u.Port() == "" {
		u.Host = net.JoinHostPort(u.Hostname(), kind.port)
	}
	return u, nil
}

// listen passes the messages from address to hear, until ctx ends or length has passed. A length of 0 means no limit.
// If the broker refuses the login and there is a terminal, listen prompts for credentials and tries again.
func (b *brokerFlags) listen(
	ctx context.Context, talk *dialog, address string, length time.Duration, hear func(recording.Message), progress func() string,
) error {
	if other, ok := b.otherSource(address); ok {
		return b.listenOther(ctx, talk, other, length, hear, progress)
	}

	cfg, err := b.settings(talk, address)
	if err != nil {
		return err
	}

	fmt.Fprintf(talk.err, "Listening to %s. Press Ctrl-C to stop.\n", conceal.Origin(b.broker.URL))
	end := showProgress(talk, progress)
	var host sparkplug.Host
	for {
		err = mqtt.Listen(ctx, cfg, mqtt.Listening{Filters: b.topics, Length: length, Keep: b.session != "",
			Hear: func(m mqtt.Heard) {
				hear(recording.Message{Topic: m.Topic, Payload: m.Payload, At: m.At, Retained: m.Retained, QoS: m.QoS})
			},
			// A Sparkplug node names its metrics only in its birth message, so request a rebirth when one is missing.
			Answer: func(m mqtt.Heard) (topic string, payload []byte) {
				if sparkplug.Speaks(m.Topic, m.Payload) {
					_, _ = host.Read(m.Topic, m.Payload, m.At.UnixNano())
				}
				for _, r := range host.Requests() {
					topic = r.Topic
					payload = r.Payload
				}
				return topic, payload
			},
			Lost: func(err error) { fmt.Fprintln(talk.err, "\n"+err.Error()) },
		})
		if !mqtt.Denied(err) || talk.in == nil || ctx.Err() != nil {
			break
		}

		end()
		reason := "user name or password is wrong."
		if cfg.Password == "" {
			reason = "it requires a user name and a password."
		}
		fmt.Fprintf(talk.err, "The broker refused the connection: %s\n", reason)
		b.broker.Username = talk.ask("User name:", b.broker.Username)
		if b.broker.Username == "" {
			return errNeedsLogin
		}
		if b.password, err = talk.secret("Password:"); err != nil {
			return err
		}
		cfg.Username = b.broker.Username
		cfg.Password = b.password
		end = showProgress(talk, progress)
	}
	end()

	if b.password != "" {
		b.broker.Password = "file:mqtt-password" // beside edge.yaml
	}
	return connectAdvice(err, conceal.Origin(b.broker.URL), cfg.Password != "")
}

// connectAdvice turns a connection error into an error with a remedy. Cancellation is not an error. password says
// whether one was sent.
func connectAdvice(err error, broker string, password bool) error {
	var unknown x509.UnknownAuthorityError
	var name x509.HostnameError
	var dns *net.DNSError
	switch {
	case err == nil || errors.Is(err, context.Canceled):
		return nil
	case mqtt.Denied(err) && !password:
		return errNeedsLogin
	case mqtt.Denied(err):
		return errcode.Errorf(errcode.Invalid, "the broker %s refuses the user name or the password. Check --user, "+
			"or SIGNALBOX_EDGE_MQTT_USERNAME and SIGNALBOX_EDGE_MQTT_PASSWORD", broker)
	case errors.As(err, new(mqtt.Refused)):
		return errcode.Errorf(errcode.Invalid, "%w. Name the topics that this user may read: --topic 'shop/#'", err)
	case errors.As(err, &unknown):
		return errcode.Errorf(errcode.Invalid, "%s has a certificate from an unknown CA: pass the CA certificate "+
			"with --ca-file ca.pem", broker)
	case errors.As(err, &name):
		return errcode.Errorf(errcode.Invalid, "%s has a certificate for another name (%w). Connect with a host name "+
			"that the certificate lists", broker, name)
	case errors.As(err, &dns):
		return errcode.Errorf(errcode.Unavailable, "cannot find a file or a host named %s", dns.Name)
	}
	return errcode.Errorf(errcode.Unavailable, "cannot connect to the broker (%w). Check that it is running, and "+
		"that the port is right (usually 1883, or 8883 with mqtts://)", err)
}

// showProgress calls progress once a second until end is called. On a terminal it shows the result in a line that it
// overwrites. Otherwise it prints nothing.
func showProgress(talk *dialog, progress func() string) (end func()) {
	done := make(chan struct{})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-done:
				if talk.terminal {
					fmt.Fprintf(talk.err, "\r\x1b[K")
				}
				return
			case <-tick.C:
			}
			if text := progress(); talk.terminal {
				fmt.Fprintf(talk.err, "\r\x1b[K%s", text)
			}
		}
	}()

	return func() { close(done); <-ended }
}
