package edge

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/edge/central"
)

func TestTheDoctorFindsWhatLosesMessages(t *testing.T) {
	addr, stop := broker(t)
	late := time.Duration(0)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(-late).UTC().Format(http.TimeFormat))
	}))
	defer node.Close()
	cfg := testConfig(t, addr, strings.TrimPrefix(node.URL, "http://"))
	cfg.HTTP, cfg.Spool.QuotaBytes = "", 1<<20
	says := func() string {
		var bad []string
		for _, f := range Diagnose(t.Context(), cfg) {
			if f.Advice != "" {
				bad = append(bad, f.Subject+": "+f.Says)
			}
		}
		return strings.Join(bad, "\n")
	}
	if got := says(); got != "" {
		t.Errorf("all is well, but: %s", got)
	}
	late = time.Hour
	cfg.Spool.Policy, cfg.Spool.QuotaBytes, cfg.TLS.CA = "drop_new", 1<<60, ""
	stop()
	cfg.MQTT.Cert, cfg.MQTT.Key = "none.pem", "none.pem"
	got := says()
	for _, want := range []string{"disk: ", "spool: when it is full, readings are dropped", "certificates: mqtt: certificate none.pem", "core: this device's clock differs from that of", "broker: "} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in\n%s", want, got)
		}
	}
	cfg.Core = nil
	if got := says(); !strings.HasPrefix(got, "configuration: core is empty") {
		t.Error(got)
	}
}

func TestTheDoctorProbesTheTopicsInEffect(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.NotFoundHandler())
	defer node.Close()
	cfg := testConfig(t, "", node.Listener.Addr().String())
	cfg.HTTP = ""
	store, err := central.OpenStore(cfg.DataDir)
	if err == nil {
		err = store.Commit("buses@1", "mappings: [{topic: depot/+/doors}]")
	}
	if err != nil {
		t.Fatal(err)
	}
	expect := func(texts ...string) {
		t.Helper()
		// Each probe gets a new broker, because mochi can still be deleting one probe's session when the next one begins.
		addr, _ := broker(t)
		cfg.MQTT.Brokers = []string{addr}

		got := fmt.Sprint(Diagnose(t.Context(), cfg))
		for _, want := range texts {
			if !strings.Contains(got, want) {
				t.Errorf("%q is not in %s", want, got)
			}
		}
	}
	expect("read lp/#")
	cfg.Managed = true
	expect("buses@1", "read depot/+/doors")
	if err := os.Truncate(filepath.Join(cfg.DataDir, "central.json"), 9); err != nil {
		t.Fatal(err)
	}
	expect("central.json is corrupt", "read lp/#")
}
