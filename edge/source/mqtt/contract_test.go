package mqtt

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"signalbox/cmd/config"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/source"
	"signalbox/edge/source/sourcetest"
)

func newSource(cfg Config, filter string) (*Source, error) {
	return New(cfg, []string{filter}, time.Now, rand.New(rand.NewPCG(1, 1)))
}

func TestContractWithMosquitto(t *testing.T) {
	suite.Part(t, "mqtt")
	b := devservices.Mosquitto(t)
	sender, n := paho.NewClient(paho.NewClientOptions().AddBroker(b.URL)), 0
	if err := wait(sender.Connect()); err != nil {
		t.Fatal(err)
	}
	defer sender.Disconnect(0)
	sourcetest.Run(t, func(t *testing.T) sourcetest.Target {
		n++
		cfg := config.Defaults[Config]()
		cfg.Brokers, cfg.ClientID = []string{b.URL}, fmt.Sprint("contract", n)
		first, err := newSource(cfg, cfg.ClientID)
		if err != nil {
			t.Fatal(err)
		}
		stop := run(t, first) // the broker keeps messages from the first subscription on
		until(t, "subscribed", func() bool { return first.Status().Connected })
		stop()
		return sourcetest.Target{Topic: cfg.ClientID, Keeps: true,
			Open: func(map[string]string) (source.Source, error) { return newSource(cfg, cfg.ClientID) },
			Send: func(_ context.Context, payloads ...string) error {
				var last paho.Token
				for _, p := range payloads {
					last = sender.Publish(cfg.ClientID, 1, false, p)
				}
				last.Wait()
				return last.Error()
			}}
	})
}

func TestListeningJoinsNoSharedSubscription(t *testing.T) {
	if got := fmt.Sprint(unshared([]string{"$share/g/a/#", "$queue/b", "c"})); got != "[a/# b c]" {
		t.Errorf("subscribes to %s", got)
	}
}

func TestALPN(t *testing.T) {
	offered := make(chan []string, 1)
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		offered <- h.SupportedProtos
		return nil, errors.New("the hello is enough")
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		if c, err := l.Accept(); err == nil {
			_ = c.(*tls.Conn).Handshake()
			c.Close()
		}
	}()
	cfg := config.Defaults[Config]()
	cfg.Brokers, cfg.ClientID, cfg.ALPN = []string{"ssl://anna:SESAME@" + l.Addr().String()}, "a", []string{"mqtt"}
	if err := Listen(t.Context(), cfg, Listening{Filters: []string{"#"}}); err == nil || strings.Contains(err.Error(), "SESAME") {
		t.Errorf("the error is %v", err)
	}
	if got := fmt.Sprint(<-offered); got != "[mqtt]" {
		t.Errorf("offered %s", got)
	}
}
