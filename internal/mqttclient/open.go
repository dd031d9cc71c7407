package mqttclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"os"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	"golang.org/x/net/proxy"
)

// Open opens the network connection to a broker, as the library would. Behind a SOCKS proxy, it also names the broker
// in the TLS handshake and applies the connect timeout, which the library does not.
func Open(u *url.URL, o paho.ClientOptions) (net.Conn, error) {
	ctx := context.Background()
	if o.ConnectTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.ConnectTimeout)
		defer cancel()
	}

	config := o.OnConnectAttempt(u, o.TLSConfig) // The library passes the options without the result of this hook.
	direct := &net.Dialer{KeepAlive: 30 * time.Second}
	proxied := proxy.FromEnvironmentUsing(direct).(proxy.ContextDialer)

	switch u.Scheme {
	case "mqtt", "tcp":
		return proxied.DialContext(ctx, "tcp", u.Host)
	case "ssl", "tls", "mqtts", "mqtt+ssl", "tcps":
		if os.Getenv("all_proxy") == "" { // For TLS, the library ignores ALL_PROXY in upper case.
			return openTLS(ctx, direct, u, config)
		}
		return openTLS(ctx, proxied, u, config)
	case "ws", "wss":
		plain := *u
		plain.User = nil // The WebSocket library rejects credentials in the URL.
		return paho.NewWebsocket(plain.String(), config, o.ConnectTimeout, o.HTTPHeaders, o.WebsocketOptions)
	case "unix":
		return direct.DialContext(ctx, "unix", u.Host+u.Path)
	}
	return nil, fmt.Errorf("mqtt: %q is not tcp, ssl, ws, wss or unix", u.Scheme)
}

func openTLS(ctx context.Context, d proxy.ContextDialer, u *url.URL, base *tls.Config) (net.Conn, error) {
	plain, err := d.DialContext(ctx, "tcp", u.Host)
	if err != nil {
		return nil, err
	}

	config := cmp.Or(base.Clone(), &tls.Config{})
	config.ServerName = cmp.Or(config.ServerName, u.Hostname())
	c := tls.Client(plain, config)
	if err := c.HandshakeContext(ctx); err != nil {
		plain.Close()
		return nil, err
	}
	return c, nil
}
