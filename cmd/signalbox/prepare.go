package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"signalbox/cmd/config"
	"signalbox/cmd/corecmd"
	"signalbox/cmd/datadir"
	"signalbox/core"
	"signalbox/core/backup"
	"signalbox/core/cluster/rescue"
	"signalbox/internal/certs"
	"signalbox/internal/errcode"
)

const prepareHelp = `Prepare the data directory of a core node, for example in an init container. It can run before
every start, and never overwrites data, a CA or a token.

It reads the node's settings from --config and SIGNALBOX_CORE_… variables. The certificate is issued for the node's
hosts in peers, listen and agent_addresses, and again when these or the CA change. A backup is restored only into an
empty directory, and is not used if the node's cluster is alive.

  signalbox prepare --config core.yaml --ca-dir /ca
  signalbox prepare --config core.yaml --ca-dir /ca --create-ca --create-token /secrets/admin
  signalbox prepare --config core.yaml --ca-dir /ca --restore s3://bucket/signalbox`

// preparation is one run of signalbox prepare.
type preparation struct {
	configFile, dataDir    string
	caDir, trust, exportCA string
	createCA               bool
	tokens, hosts, agents  []string
	restore, restoreOn     string

	node core.Config
	out  io.Writer
}

func prepareCommand() *cobra.Command {
	c := &cobra.Command{Use: "prepare", Short: "Prepare a node's certificate, token and data before it starts",
		Long: prepareHelp, Args: cobra.NoArgs}
	p := preparation{}
	f := c.Flags()
	f.StringVar(&p.configFile, "config", "", "the node's core.yaml")
	f.StringVar(&p.dataDir, "data-dir", "", "overrides data_dir")
	f.StringVar(&p.caDir, "ca-dir", "", "directory with ca.pem and ca.key, or tls.crt and tls.key")
	f.BoolVar(&p.createCA, "create-ca", false, "create the CA if --ca-dir has none")
	f.StringSliceVar(&p.hosts, "host", nil, "further names or addresses for the certificate")
	f.StringVar(&p.trust, "trust", "", "PEM file with further CAs to trust, while one replaces another")
	f.StringVar(&p.exportCA, "export-ca", "", "also write ca.pem, without the key, to this directory for clients")
	f.StringArrayVar(&p.agents, "agent", nil, "NAME=DATA_DIR: issue a certificate to a local agent that has no valid one")
	f.StringArrayVar(&p.tokens, "create-token", nil, "write a random secret to this file, unless it exists")
	f.StringVar(&p.restore, "restore", "", "a backup file, or "+places+" to use the newest")
	f.StringVar(&p.restoreOn, "restore-on", "", "restore only if this is the node_id; the other nodes copy from it")

	c.RunE = func(c *cobra.Command, _ []string) error {
		p.out = c.OutOrStdout()
		// Tokens come first, because the configuration refers to their files.
		for _, path := range p.tokens {
			if err := p.createToken(path); err != nil {
				return fmt.Errorf("--create-token: %w", err)
			}
		}

		if spec := os.Getenv(upgradeVariable); spec != "" {
			return p.checkUpgrade(c.Context(), spec)
		}
		return p.run(c.Context())
	}
	return c
}

// configure loads and validates the node's settings, and issues the certificates that they need.
func (p *preparation) configure() (cfg corecmd.Config, err error) {
	if err := config.Load(&cfg, config.Source{File: p.configFile, EnvPrefix: "SIGNALBOX_CORE_"}); err != nil {
		return cfg, err
	}
	p.node = cfg.Core
	p.node.DataDir = cmp.Or(p.dataDir, p.node.DataDir)

	if err := p.certificates(); err != nil {
		return cfg, err
	}
	if err := p.node.Validate(); err != nil {
		return cfg, errcode.Errorf(errcode.Invalid, "%w", err)
	}
	return cfg, nil
}

func (p *preparation) run(ctx context.Context) error {
	cfg, err := p.configure()
	if err != nil {
		return err
	}

	if p.restore == "" || cmp.Or(p.restoreOn, p.node.NodeID) != p.node.NodeID {
		return nil
	}
	return p.restoreIfLost(ctx, cfg.SQLite.Path)
}

func (p *preparation) createToken(path string) error {
	if !isAbsent(path) {
		return nil
	}
	fmt.Fprintf(p.out, "creating a token in %s\n", path)
	return certs.Write(filepath.Dir(path), filepath.Base(path), []byte("sbx_"+rand.Text()+rand.Text()+"\n"))
}

// restoreIfLost restores the backup if the data directory is empty and no peer has a running cluster.
//
// It asks the peers only to save the download, and to start although the backup is gone. Safety does not depend on
// their answer: a node begins a cluster with a backup only once all its peers have said that they are empty.
func (p *preparation) restoreIfLost(ctx context.Context, resultsPath string) error {
	dir := p.node.DataDir
	if rescue.HasData(dir) {
		fmt.Fprintf(p.out, "the backup is not restored: %s has data\n", dir)
		return nil
	}

	release, err := datadir.Lock(dir, "")
	if err != nil {
		return err
	}
	defer release()

	peer, err := p.node.LivingPeer(ctx)
	if err != nil {
		return err
	}
	if peer != "" {
		fmt.Fprintf(p.out, "the backup is not restored: the cluster is alive on %s, and this node rejoins it\n", peer)
		return rescue.DropInterrupted(dir)
	}

	if resultsPath != "" && filepath.Clean(resultsPath) != filepath.Join(dir, backup.ResultsFile) {
		return errcode.Errorf(errcode.Invalid, "--restore writes results.db to %s, where the node would not look: "+
			"unset sqlite.path, or use signalbox restore and move the file", dir)
	}

	from, name, err := backup.Find(ctx, p.restore)
	if err != nil {
		return err
	}
	about, err := restoreInto(ctx, dir, from, name)
	if err == nil {
		fmt.Fprintf(p.out, "restored the %s; it is used if all peers are empty\n", about)
		warnOfMissingReadings(p.out, "this backup", about.LacksReadings)
	}
	return err
}
