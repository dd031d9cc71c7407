// Package mqttclient connects to MQTT brokers for the agent, the MQTT sink and alert receivers, and publishes for the
// latter two.
//
// It speaks MQTT 3.1.1, in which a broker cannot say why it refuses a message. The broker either closes the connection
// (oversize.go), acknowledges the message and drops it (echo.go), or ignores it (rate.go).
package mqttclient

import (
	"crypto/tls"
	"net/url"
	"strings"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
)

// Options describe a connection.
type Options struct {
	Brokers            []string // alternative addresses of one broker: tcp://, ssl://, ws:// or wss://
	ClientID           string
	Username, Password string
	TLS                *tls.Config // holds the CA and the client certificate; nil uses the system's CAs
	ALPN               []string    // if empty, none is offered, except to AWS IoT on port 443

	ConnectTimeout time.Duration
	WriteTimeout   time.Duration
	AckTimeout     time.Duration // how long a Publisher waits for each response of the broker; 0 means WriteTimeout
	KeepAlive      time.Duration

	MaxRate int // the most messages per second that a Publisher sends; 0 means unlimited
}

// Paho returns the options of a client with a clean session. It never reconnects by itself, because it would then
// report messages as delivered that the broker has not acknowledged.
func (o *Options) Paho() *paho.ClientOptions {
	p := paho.NewClientOptions()
	for _, address := range o.Brokers {
		p.AddBroker(address)
	}
	p.SetProtocolVersion(4) // otherwise the library tries MQTT 3.1 after a failure, and reports that refusal
	p.SetClientID(o.ClientID).SetUsername(o.Username).SetPassword(o.Password)
	p.SetTLSConfig(o.TLS).SetConnectionAttemptHandler(o.withALPN).SetCustomOpenConnectionFn(Open)
	p.SetAutoReconnect(false).SetConnectRetry(false).SetOrderMatters(true)
	p.SetConnectTimeout(o.ConnectTimeout).SetWriteTimeout(o.WriteTimeout)
	return p.SetKeepAlive(o.KeepAlive).SetPingTimeout(o.KeepAlive / 2)
}

// withALPN returns the TLS configuration for one broker: base, with the ALPN protocols added if there are any.
func (o *Options) withALPN(broker *url.URL, base *tls.Config) *tls.Config {
	protocols := o.protocols(broker)
	if len(protocols) == 0 {
		return base
	}

	conf := base.Clone()
	if conf == nil {
		conf = &tls.Config{}
	}
	conf.NextProtos = protocols
	return conf
}

// protocols returns the ALPN protocols to offer a broker. AWS IoT needs one on port 443 to tell MQTT from HTTPS. Other
// servers get no default, because a TLS proxy may refuse a protocol that it does not know.
func (o *Options) protocols(broker *url.URL) []string {
	host := broker.Hostname()
	aws := strings.Contains(host, ".iot.") && strings.Contains(host, ".amazonaws.com")
	shared := broker.Port() == "443" && broker.Scheme != "wss"

	switch {
	case len(o.ALPN) > 0 || !aws || !shared:
		return o.ALPN
	case o.TLS != nil && (o.TLS.GetClientCertificate != nil || len(o.TLS.Certificates) > 0):
		return []string{"x-amzn-mqtt-ca"}
	}
	return []string{"mqtt"}
}
