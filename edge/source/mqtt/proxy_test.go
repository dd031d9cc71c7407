package mqtt

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"signalbox/cmd/config"
	"signalbox/internal/mqttclient"
)

// unansweredPort is a port for which the proxy never answers a request.
const unansweredPort = 9

// serveSOCKS runs a SOCKS5 proxy without authentication, which connects each requested port to 127.0.0.1.
func serveSOCKS(t *testing.T) (address string) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })

	go func() {
		for {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			go relaySOCKS(client)
		}
	}()
	return ln.Addr().String()
}

func relaySOCKS(client net.Conn) {
	defer client.Close()
	read := func(n int) []byte {
		b := make([]byte, n)
		io.ReadFull(client, b)
		return b
	}

	read(int(read(2)[1])) // the methods of authentication
	client.Write([]byte{5, 0})
	read(int(read(5)[4])) // the request, up to the end of its host name
	port := binary.BigEndian.Uint16(read(2))
	if port == unansweredPort {
		io.Copy(io.Discard, client)
		return
	}

	server, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return
	}
	defer server.Close()

	client.Write([]byte{5, 0, 0, 1, 0, 0, 0, 0, 0, 0})
	go io.Copy(client, server)
	io.Copy(server, client)
}

func TestBehindASOCKSProxy(t *testing.T) {
	// A process reads all_proxy only once, so the test needs its own.
	const marker = "SIGNALBOX_TEST_BEHIND_PROXY"
	if os.Getenv(marker) == "" {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = []string{marker + "=1", "all_proxy=socks5://" + serveSOCKS(t)}
		if out, err := child.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}

	// Only the proxy can resolve the broker's name.
	start := func(t *testing.T, scheme string, broker net.Listener) *Source {
		cfg := config.Defaults[Config]()
		cfg.ClientID = "agent"
		cfg.Brokers = []string{fmt.Sprint(scheme, "://broker.invalid:", broker.Addr().(*net.TCPAddr).Port)}
		s, err := New(cfg, []string{"a"}, time.Now, rand.New(rand.NewPCG(1, 2)))
		if err != nil {
			t.Fatal(err)
		}
		s.MaxPayload = 1 << 10
		launch(t, s)
		return s
	}

	t.Run("a large payload is truncated", func(t *testing.T) {
		b := newScript(t)
		s := start(t, "tcp", b.ln)
		until(t, "connected", func() bool { return s.Stats().Connected })
		b.send(1, strings.Repeat("x", 1<<20), flags{qos: 1})

		got := take(t, s, 1)
		if len(got[0].Payload) != s.MaxPayload+1 {
			t.Errorf("read %d bytes", len(got[0].Payload))
		}
		s.Ack(got)
	})

	// The sink and the receivers connect like this.
	connect := func(address string, timeout time.Duration) paho.Token {
		o := mqttclient.Options{Brokers: []string{address}, ConnectTimeout: timeout}
		return paho.NewClient(o.Paho()).Connect()
	}

	t.Run("a proxy that does not answer is given up", func(t *testing.T) {
		token := connect(fmt.Sprint("tcp://broker.invalid:", unansweredPort), 100*time.Millisecond)
		if !token.WaitTimeout(time.Minute) || token.Error() == nil {
			t.Error("the attempt has not failed")
		}
	})

	t.Run("the source names the broker in TLS", func(t *testing.T) {
		expectServerName(t, func(ln net.Listener) { start(t, "ssl", ln) })
	})

	t.Run("other clients name the broker in TLS", func(t *testing.T) {
		expectServerName(t, func(ln net.Listener) {
			connect(fmt.Sprint("ssl://broker.invalid:", ln.Addr().(*net.TCPAddr).Port), time.Minute)
		})
	})
}

// expectServerName checks the TLS hello of the client that connect starts.
func expectServerName(t *testing.T, connect func(net.Listener)) {
	var named string
	ln, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		named = h.ServerName
		return nil, errors.New("the hello is enough")
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	connect(ln)

	c, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.(*tls.Conn).Handshake()
	if named != "broker.invalid" {
		t.Errorf("the client asked for %q", named)
	}
}
