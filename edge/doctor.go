package edge

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/source/mqtt"
	"signalbox/edge/spool"
	"signalbox/internal/certs"
	"signalbox/internal/disk"
	"signalbox/internal/statefile"
)

// doctorTimeout bounds each HTTP request of Diagnose.
const doctorTimeout = 5 * time.Second

// Finding is the result of one check of Diagnose. Advice is empty when all is well.
type Finding struct{ Subject, Says, Advice string }

// Diagnose looks for problems that would lose messages or keep readings from the core. It checks the settings, disk,
// certificates, clock, broker and core nodes. If an agent is running with this configuration, Diagnose adds its status,
// and does not disturb it.
func Diagnose(ctx context.Context, cfg Config) []Finding {
	if err := errors.Join(resolveIdentity(&cfg), cfg.Validate()); err != nil {
		return []Finding{{"configuration", err.Error(), "correct it; signalbox-edge --print-config explains every key"}}
	}

	out := []Finding{diskFinding(&cfg), policyFinding(&cfg)}
	if cfg.Managed {
		_, version, err := cfg.loadCentral()
		out = append(out, centralFinding(version, err))
	}
	for name, f := range map[string]certs.Files{"tls": cfg.TLS, "mqtt": cfg.MQTT.Files} {
		if f.CA != "" || f.Cert != "" {
			out = append(out, certificateFinding(name, f))
		}
	}

	for _, node := range cfg.Core {
		out = append(out, coreFinding(ctx, &cfg, node))
	}
	out = append(out, brokerFindings(ctx, &cfg)...)
	return append(out, agentFindings(ctx, &cfg)...)
}

func centralFinding(version string, err error) Finding {
	if err != nil {
		return Finding{"configuration", "only the local file is checked: " + err.Error(),
			"run doctor as the agent's user; if the stored version is corrupt, restart the agent to fetch it again"}
	}
	return Finding{Subject: "configuration", Says: "managed by the core; in effect: " + cmp.Or(version, "local")}
}

func diskFinding(cfg *Config) Finding {
	f := Finding{Subject: "disk", Says: cfg.DataDir + " has room for spool.quota_bytes"}
	if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
		f.Says = err.Error()
		f.Advice = "give the agent a data_dir that it may write to"
		return f
	}

	if free, _, err := disk.Room(cfg.DataDir); err != nil {
		f.Says = err.Error()
		f.Advice = "put data_dir on a local disk"
	} else if free < uint64(max(0, cfg.Spool.QuotaBytes)) {
		f.Says = fmt.Sprintf("%s has %d MB free, the spool may grow to %d MB", cfg.DataDir, free>>20, cfg.Spool.QuotaBytes>>20)
		f.Advice = "free disk space, or set spool.quota_bytes lower: a full disk stops the agent earlier than its quota"
	}
	return f
}

func policyFinding(cfg *Config) Finding {
	f := Finding{Subject: "spool", Says: "when it is full, the broker keeps the messages"}
	if cfg.Spool.Policy != spool.StopAcknowledging {
		f.Says = fmt.Sprintf("when it is full, readings are dropped (spool.policy %s)", cfg.Spool.Policy)
		f.Advice = "set spool.policy to stop_acknowledging, unless the newest or oldest readings matter more"
	}
	return f
}

func certificateFinding(name string, files certs.Files) Finding {
	f := Finding{Subject: "certificates", Says: name + ": can be read"}
	_, id, err := files.Client()
	switch {
	case err != nil:
		f.Says = name + ": " + err.Error()
		f.Advice = "correct the paths, and let the agent's user read the files"
	case id != nil:
		end := id.Current().Leaf.NotAfter
		f.Says = fmt.Sprintf("%s: %s expires at %s", name, files.Cert, end.UTC().Format(time.RFC3339))
		if time.Until(end) < expiresSoon {
			f.Advice = "run signalbox agents invite NAME where you run signalbox, and signalbox-edge enroll CODE here; " +
				"or replace the file. The agent reads it again with its next connection"
		}
	}
	return f
}

// coreFinding checks that a node is ready, and that its clock agrees with this device's.
func coreFinding(ctx context.Context, cfg *Config, node string) Finding {
	f := Finding{Subject: "core", Says: node + " is ready, and the clocks agree"}

	scheme := "http://"
	client := &http.Client{Timeout: doctorTimeout}
	if cfg.TLS.CA != "" {
		var c credentials
		if err := c.open(*cfg, time.Now); err != nil {
			return Finding{"core", node + ": " + err.Error(), "correct the certificates first"}
		}
		saved, _ := statefile.Read[clockState](filepath.Join(cfg.DataDir, clockFile)) // the agent reports an error
		c.lastCoreTime.Store(saved.Told)
		scheme = "https://"
		client.Transport = &http.Transport{TLSClientConfig: c.tls(node), Proxy: http.ProxyFromEnvironment}
	}

	resp, err := fetch(ctx, client, scheme+node+"/readyz")
	if err != nil {
		f.Says = err.Error()
		f.Advice = "start the node, open its port for this device, or correct core; readings wait in the spool meanwhile"
		return f
	}
	defer resp.Body.Close()

	now, err := http.ParseTime(resp.Header.Get("Date"))
	switch off := time.Since(now).Truncate(time.Second); {
	case resp.StatusCode != http.StatusOK:
		f.Says = fmt.Sprintf("%s answers %s", node, resp.Status)
		f.Advice = "wait until it has replayed its log, or look at its log"
	case err == nil && off.Abs() > 5*time.Second:
		f.Says = fmt.Sprintf("this device's clock differs from that of %s by %v", node, off)
		f.Advice = "set the clocks by NTP: devices that take their time from here are wrong, too"
	}
	return f
}

// brokerFindings checks that the agent can subscribe, and that the broker queues messages for an offline client.
func brokerFindings(ctx context.Context, cfg *Config) []Finding {
	if len(cfg.MQTT.Brokers) == 0 {
		return nil
	}
	d, err := decode.New(cfg.mappings())
	if err != nil {
		return []Finding{{"mappings", err.Error(), "see docs/mapping.md"}}
	}

	const advice = "mosquitto: max_queued_messages 0 with max_queued_bytes as the limit, queue_qos0_messages true, " +
		"persistence true, no persistent_client_expiration. Other brokers: the queue of a session, and its expiry"
	kept, sent, err := mqtt.Probe(ctx, cfg.MQTT, d.Filters())
	switch {
	case err != nil && sent == 0:
		return []Finding{{"broker", err.Error(), "correct mqtt.brokers, the password or the access rules; nothing arrives until then"}}
	case err != nil:
		return []Finding{{"broker", "its queue for offline clients could not be tested: " + err.Error(),
			"allow this client to write to " + mqtt.ProbeTopic + ", or check the broker's settings: " + advice}}
	case kept < sent*99/100:
		// A few messages may be in transit when the probe's client disconnects. A queue that is too short loses a
		// sixth.
		return []Finding{{"broker",
			fmt.Sprintf("it kept %d of %d messages for an offline client: the rest is lost when the agent restarts", kept, sent),
			advice}}
	}
	return []Finding{{Subject: "broker", Says: fmt.Sprintf(
		"it lets the agent read %s, and kept all of %d messages while a client was offline",
		strings.Join(d.Filters(), ", "), sent)}}
}

// agentFindings asks the agent that runs with this configuration, if there is one.
func agentFindings(ctx context.Context, cfg *Config) (out []Finding) {
	if cfg.HTTP == "" {
		return nil
	}

	resp, err := fetch(ctx, &http.Client{Timeout: doctorTimeout}, "http://"+cfg.HTTP+"/healthz")
	if err != nil {
		return []Finding{{Subject: "agent", Says: "none runs at " + cfg.HTTP + " now"}}
	}
	defer resp.Body.Close()

	var s Status
	if err := json.NewDecoder(resp.Body).Decode(&s); err != nil {
		return []Finding{{"agent", cfg.HTTP + " is no agent: " + err.Error(), "set http to a free port"}}
	}

	for _, why := range append(s.NotReady, s.Warnings...) {
		out = append(out, Finding{"agent", s.Agent + ": " + why, "see above, and docs/operations.md"})
	}
	for _, x := range s.Faults {
		if x.Reason == decode.Control {
			continue
		}
		out = append(out, Finding{"messages",
			fmt.Sprintf("%d × %s %s: %s: %s", x.Count, x.Stream, x.Column, x.Reason, x.Detail),
			"correct the device or the mapping, see docs/mapping.md"})
	}

	if len(out) == 0 {
		out = append(out, Finding{Subject: "agent", Says: s.Agent + " is running and reports no problems"})
	}
	return out
}

func fetch(ctx context.Context, client *http.Client, url string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	return client.Do(req)
}
