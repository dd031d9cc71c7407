package edge

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/edge/spool"
	"signalbox/edge/wire"
	"signalbox/internal/certs"
)

const (
	defaultCore   = "127.0.0.1:7400"
	coreFile      = "core"           // lists the nodes of the invitation; it is in the certificate directory
	enrollTimeout = 30 * time.Second // of one request
	maxAnswer     = 64 << 10         // bytes
)

// certDir returns the directory that holds the files of the enrollment.
func (c *Config) certDir() string { return filepath.Join(c.DataDir, certs.Folder) }

// findCertificates uses the files that Enroll or `signalbox cert agent` has written, unless the configuration names
// others. Those files also provide defaults for the agent's name and the core's addresses.
func (c *Config) findCertificates() {
	if c.TLS == (certs.Files{}) {
		c.TLS = certs.In(c.certDir(), certs.AgentFile)
		c.foundTLS = c.TLS.CA != ""
	}

	if c.TLS.Cert == "" || filepath.Dir(c.TLS.Cert) != c.certDir() {
		return
	}

	if _, id, err := c.TLS.Client(); err == nil && c.Agent == "" { // credentials.open reports an error
		for _, u := range id.Current().Leaf.URIs {
			if _, name, ok := strings.Cut(u.Path, "/agent/"); ok {
				c.Agent = name
			}
		}
	}

	if text, err := os.ReadFile(filepath.Join(c.certDir(), coreFile)); err == nil && slices.Equal(c.Core, []string{defaultCore}) {
		c.Core = strings.Fields(string(text))
	}
}

// Enrollment exchanges a code from `signalbox agents invite` for a certificate. The private key is generated here and
// never leaves this machine.
type Enrollment struct {
	DataDir string
	Core    []string // where the nodes are reached, if not at the addresses in the code
	Force   bool     // take a new name although readings of the former one wait in the spool
}

// Enrollment returns the enrollment options of an agent with this configuration.
func (c *Config) Enrollment() Enrollment {
	if slices.Equal(c.Core, []string{defaultCore}) {
		return Enrollment{DataDir: c.DataDir}
	}
	return Enrollment{DataDir: c.DataDir, Core: c.Core}
}

// checkSpool refuses a new name while readings wait in the spool, because a stream's option agents might then reject
// them.
func (e Enrollment) checkSpool(name string) error {
	if e.Force || name == "" {
		return nil
	}
	const advice = "run signalbox-edge until it has delivered them, then enroll again (the code is still good), " +
		"or add --force to send them under the new name"

	former, waiting, err := spool.Peek(filepath.Join(e.DataDir, "spool"))
	enrolled := Config{DataDir: e.DataDir}
	enrolled.findCertificates() // an agent that has never connected has no name in its spool
	switch former = cmp.Or(former, enrolled.Agent); {
	case former == name:
	case err != nil:
		return fmt.Errorf("cannot tell whether readings wait in the spool: %w; %s", err, advice)
	case former != "" && waiting > 0:
		return fmt.Errorf("%d readings of the agent %s wait in the spool, and the code is for %s: %s", waiting, former, name, advice)
	}
	return nil
}

// Run enrolls the agent and returns its name.
func (e Enrollment) Run(ctx context.Context, code string) (agent string, err error) {
	inv, err := wire.ReadInvitation(strings.TrimSpace(code))
	if err == nil {
		err = e.checkSpool(inv.Agent)
	}
	if err != nil {
		return "", err
	}

	key, request, err := certs.NewRequest()
	if err != nil {
		return "", err
	}

	// The code works once, so it is used when nothing is left that can fail here.
	room, err := certs.Reserve(filepath.Join(e.DataDir, certs.Folder),
		learnedFile, certs.CAFile, coreFile, nodesFile, certs.AgentFile)
	if err != nil {
		return "", fmt.Errorf("the certificate can't be written; the code is still good: %w", err)
	}
	defer room.Close()

	var errs []error
	addresses := slices.Concat(e.Core, inv.Core)
	for _, node := range addresses {
		ca, err := fetchCAs(ctx, node, inv.CA)
		if err != nil {
			errs = append(errs, err)
			continue
		}

		// If the node is reached at an address that is not in the code, its certificate may name only the code's hosts.
		t := trust{own: certs.Parse(ca), bound: time.Now()} // there is no other time to go by yet
		core := inv.Core
		nodes := inv.Names
		if !slices.Contains(inv.Core, node) {
			core = e.Core
			nodes = slices.Concat(inv.Core, inv.Names)
		}
		if len(nodes) > 0 {
			t.aliases = slices.Concat(addresses, nodes)
		}

		client := enrollClient(t.apply(&tls.Config{MinVersion: tls.VersionTLS13, RootCAs: poolOf(t.own...)}, node))
		made, err := requestCertificate(ctx, client, node, wire.EnrollPath, wire.Enroll{Token: inv.Token, Request: string(request)})
		if err != nil {
			errs = append(errs, err)
			continue
		}

		own := slices.Concat([]byte(made.Certificate), key)
		// The texts are in the order of the names given to Reserve. Both learnedFile and the CA file get the CAs.
		err = room.Write(ca, ca, []byte(strings.Join(core, "\n")+"\n"), []byte(strings.Join(nodes, "\n")), own)
		if err != nil {
			return "", fmt.Errorf(
				"the certificate of %s can't be written, and the code is used up: make another one with signalbox agents invite: %w",
				made.Agent, err)
		}
		return made.Agent, nil
	}
	return "", errors.Join(errs...)
}

// fetchCAs fetches the cluster's CA certificates. The server cannot be verified yet, so it keeps only the certificates
// whose fingerprints are in the invitation code.
func fetchCAs(ctx context.Context, node string, prints []string) ([]byte, error) {
	client := enrollClient(&tls.Config{InsecureSkipVerify: true})
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+node+wire.CAPath, nil)
	if err != nil {
		return nil, err
	}
	res, err := client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", node, err)
	}
	defer res.Body.Close()

	text, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", node, err)
	}

	var known []byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		one := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: block.Bytes})
		if p := certs.Fingerprints(one); len(p) == 1 && slices.Contains(prints, hex.EncodeToString(p[0][:16])) {
			known = append(known, one...)
		}
	}
	if len(known) == 0 {
		return nil, fmt.Errorf("%s is not the cluster that the code is of: its authority is another one. Somebody may be in between", node)
	}
	return known, nil
}

// requestCertificate posts an enrollment or a renewal to a node, and returns the certificate that it has issued.
func requestCertificate(
	ctx context.Context, client *http.Client, node, path string, question wire.Enroll,
) (made wire.Certificate, err error) {
	body, err := json.Marshal(question)
	if err != nil {
		return made, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+node+path, bytes.NewReader(body))
	if err != nil {
		return made, err
	}

	res, err := client.Do(req)
	if err != nil {
		return made, fmt.Errorf("%s: %w", node, err)
	}
	defer res.Body.Close()

	answer := struct {
		wire.Certificate
		Error string `json:"error"`
	}{}
	err = json.NewDecoder(io.LimitReader(res.Body, maxAnswer)).Decode(&answer)
	if (err == nil && res.StatusCode != http.StatusOK) || answer.Certificate.Certificate == "" {
		err = errors.New(cmp.Or(answer.Error, res.Status))
	}
	if err != nil {
		return made, fmt.Errorf("%s: %w", node, err)
	}
	return answer.Certificate, nil
}

func enrollClient(conf *tls.Config) *http.Client {
	transport := &http.Transport{TLSClientConfig: conf, Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	return &http.Client{Timeout: enrollTimeout, Transport: transport}
}
