package main

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"signalbox/edge/broker"
)

// shopBroker runs a broker that keeps a message of each of two freezers.
func shopBroker(t *testing.T, l net.Listener, user, password string) {
	t.Helper()
	b, err := broker.Start(l, user, password)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	scheme, o := "tcp://", paho.NewClientOptions()
	if _, plain := l.(*net.TCPListener); !plain {
		scheme = "ssl://"
	}
	c := paho.NewClient(o.AddBroker(scheme + l.Addr().String()).SetUsername(user).SetPassword(password).SetTLSConfig(&tls.Config{InsecureSkipVerify: true}))
	if token := c.Connect(); token.Wait() && token.Error() != nil {
		t.Fatal(token.Error())
	}
	defer c.Disconnect(100)
	for topic, payload := range map[string]string{"shop/f1": `{"celsius":-18.5}`, "shop/f2": `{"celsius":-20}`} {
		if token := c.Publish(topic, 1, true, payload); token.Wait() && token.Error() != nil {
			t.Fatal(token.Error())
		}
	}
}

func port(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestDiscoverAsAPersonDoes(t *testing.T) {
	l := port(t)
	address, folder := l.Addr().String(), filepath.Join(t.TempDir(), "shop")
	shopBroker(t, l, "anna", "secret")
	if _, failure := command(t, "discover", address, folder); !strings.Contains(failure, "SIGNALBOX_EDGE_MQTT_PASSWORD") {
		t.Errorf("without a password: %q", failure)
	}
	t.Setenv("SIGNALBOX_EDGE_MQTT_USERNAME", "anna")
	t.Setenv("SIGNALBOX_EDGE_MQTT_PASSWORD", "wrong")
	if _, failure := command(t, "discover", address, folder); !strings.Contains(failure, "refuses the user name or the password") {
		t.Errorf("with a wrong one: %q", failure)
	}
	t.Setenv("SIGNALBOX_EDGE_MQTT_PASSWORD", "secret")
	if _, failure := command(t, "discover", address, folder, "--for", "1s", "--topic",
		"garden/#"); !strings.Contains(failure, "no message arrived") {
		t.Errorf("with nothing to hear: %q", failure)
	}
	for range 2 { // the second time it writes over its own files
		out, failure := command(t, "discover", address, folder, "--for", "2s")
		if failure != "" || !strings.Contains(out, "f2") || !strings.Contains(out, "-18.5") || !strings.Contains(out, "signalbox up "+folder) {
			t.Fatalf("%q\n%s", failure, out)
		}
	}
	if out, failure := command(t, "check", folder); failure != "" {
		t.Error(out, failure)
	}
	edge := filepath.Join(folder, "edge.yaml")
	text, err := os.ReadFile(edge)
	if err != nil || strings.Contains(string(text), "secret") {
		t.Errorf("%v\n%s", err, text)
	}
	if err := os.WriteFile(edge, append(text, "# mine\n"...), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, failure := command(t, "discover", address, folder, "--for", "2s"); !strings.Contains(failure,
		"edge.yaml was not overwritten, because it was edited or written by hand") {
		t.Errorf("over an edited file: %q", failure)
	}
}

// A folder that reads nothing yet, as signalbox up --broker makes it, gets what discover writes. One without a broker takes a recording.
func TestAddToFoldersWithoutBroker(t *testing.T) {
	heard, folder := put(t, "heard.txt", "shop/f1 {\"celsius\":-18.5}\nshop/f2 {\"celsius\":-20}\n"), t.TempDir()
	if out, failure := command(t, "discover", "--add", folder, heard); failure != "" || !strings.Contains(out, "edge.yaml, pipeline.sql, rules.yaml and page.yaml") {
		t.Errorf("%q\n%s", failure, out)
	}
	if out, failure := command(t, "discover", "--add", folder, heard); failure != "" || !strings.Contains(out, "Nothing was changed") {
		t.Errorf("again: %q\n%s", failure, out)
	}
	if _, failure := command(t, "discover", "--add", "--for", "5s", folder); !strings.Contains(failure,
		"right after --add") {
		t.Errorf("an option in the place of the folder: %q", failure)
	}
	if _, failure := command(t, "discover", "--add", filepath.Join(folder, "shop"), heard); !strings.Contains(failure, "there is no folder") {
		t.Errorf("no folder: %q", failure)
	}
	if err := os.WriteFile(filepath.Join(folder, "edge.yaml"), []byte("mqtt: {brokers: []}\nsources: [{listen: \"http://127.0.0.1:8086\"}]\nmappings:\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, failure := command(t, "discover", "--add", folder); !strings.Contains(failure, "record --listen ADDRESS FILE") {
		t.Errorf("others send to it: %q", failure)
	}
	if out, failure := command(t, "discover", "--add", folder, heard); failure != "" || !strings.Contains(out, "Written") {
		t.Errorf("a recording: %q\n%s", failure, out)
	}
}

// --key says what a device is. A wrong one is refused with the names that there are, and nothing is written.
func TestDiscoverWithAKey(t *testing.T) {
	heard, folder := put(t, "heard.txt", "shop/up {\"shelf\":1,\"celsius\":-18.5}\nshop/up {\"shelf\":2,\"celsius\":-18.25}\n"), filepath.Join(t.TempDir(), "shop")
	for key, want := range map[string]string{"shelf": "such as --key shop=site,freezer",
		"shop_up=shelve": "no column `shelve`"} {
		if _, failure := command(t, "discover", heard, folder, "--key", key); !strings.Contains(failure, want) {
			t.Errorf("%s: %q", key, failure)
		}
	}
	if _, err := os.Stat(folder); err == nil {
		t.Error("the folder was written")
	}
	if out, failure := command(t, "discover", heard, folder, "--key",
		"shop_up=shelf"); failure != "" || !strings.Contains(out, "identified by column `shelf`, e.g.") {
		t.Errorf("%q\n%s", failure, out)
	}
}

func TestDiscoverOverTLS(t *testing.T) {
	s := httptest.NewTLSServer(nil) // for its certificate
	defer s.Close()
	l := tls.NewListener(port(t), &tls.Config{Certificates: s.TLS.Certificates})
	shopBroker(t, l, "", "")
	ca, folder := put(t, "ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))), t.TempDir()
	if _, failure := command(t, "discover", "mqtts://"+l.Addr().String(), folder); !strings.Contains(failure, "--ca-file") {
		t.Errorf("without its authority: %q", failure)
	}
	if out, failure := command(t, "discover", "mqtts://"+l.Addr().String(), folder, "--ca-file", ca, "--for", "2s"); failure != "" {
		t.Error(out, failure)
	}
	if text, err := os.ReadFile(filepath.Join(folder, "edge.yaml")); err != nil || !strings.Contains(string(text), "ca_file: \""+ca) {
		t.Errorf("%v\n%s", err, text)
	}
}

func TestRecordAndDiscover(t *testing.T) {
	l := port(t)
	shopBroker(t, l, "", "")
	file, folder := filepath.Join(t.TempDir(), "monday.txt"), filepath.Join(t.TempDir(), "shop")
	root := rootCommand()
	root.SetArgs([]string{"record", l.Addr().String(), file})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() { // ctrl-C once both are on the disk
		for text := []byte(nil); strings.Count(string(text), "\n") < 2 && ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			text, _ = os.ReadFile(file)
		}
		stop()
	}()
	if err := root.ExecuteContext(ctx); err != nil {
		t.Fatal(err)
	}
	if out, failure := command(t, "discover", file, folder); failure != "" || !strings.Contains(out, "-20.0") {
		t.Errorf("%q\n%s", failure, out)
	}
	out, failure := command(t, "replay", "--edge", filepath.Join(folder, "edge.yaml"), "--schema", filepath.Join(folder, "pipeline.sql"), "--input", file, "--query", put(t, "q.sql", "SELECT min(celsius) AS coldest FROM shop"))
	if failure != "" || !strings.Contains(out, "-20.0") {
		t.Errorf("%q\n%s", failure, out)
	}
}
