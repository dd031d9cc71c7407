package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"signalbox/cmd/config"
	"signalbox/cmd/corecmd"
	"signalbox/cmd/signalbox/rollout"
	"signalbox/core/notify"
	"signalbox/internal/certs"
	"signalbox/internal/errcode"
	"signalbox/internal/lists"
)

// upgradeVariable names the environment variable that turns prepare into the Helm chart's pre-upgrade check. Its value
// is an upgrade as JSON. It is not a flag, because the image of 0.6.0 would refuse that, and so block a rollback by
// image tag.
const upgradeVariable = "SIGNALBOX_UPGRADE_CHECK"

// upgrade is the Helm chart's description of the cluster that it is about to upgrade.
type upgrade struct {
	Nodes     []string // NAME=HOST:PORT of all possible pods, by ordinal
	Running   bool     // Kubernetes reports a quorum; false means unknown
	TokenFile string
	Replicas  int
	Unmounted []string // mount paths of the persistent volume claims, which only the nodes have
}

// chartFiles is where the chart mounts its own Secrets, for the check as for the nodes.
const chartFiles = "/run/signalbox/"

// unreadableFile captures the path in an error such as "open /etc/x.pem: permission denied".
var unreadableFile = regexp.MustCompile(`\b(?:open|stat) (/.*?): (?:no such file or directory|permission denied)`)

// warnIfUnmounted turns an error about a file that only the nodes may have into a warning, because the check mounts no
// volume claims and gets no injected files. It matches the error text, because configuration errors do not wrap their
// cause.
func (u upgrade) warnIfUnmounted(err error, out io.Writer) error {
	if err == nil {
		return nil
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return errors.Join(lists.Map(joined.Unwrap(), func(err error) error { return u.warnIfUnmounted(err, out) })...)
	}

	onClaim := slices.ContainsFunc(u.Unmounted, func(path string) bool {
		return strings.Contains(err.Error(), " "+path+"/") || strings.Contains(err.Error(), " "+path+":")
	})
	// The error stands if it is about no unreadable file, or about one of the chart's own, which the check has too.
	file := unreadableFile.FindStringSubmatch(err.Error())
	if !onClaim && (file == nil || strings.HasPrefix(file[1], chartFiles)) {
		return err
	}

	fmt.Fprintf(out, "warning: the check is incomplete, because it cannot read a file; "+
		"make sure that the nodes can: %v\n", err)
	return nil
}

// checkUpgrade rehearses the start of a node in an empty data_dir, and compares it with the running cluster.
func (p *preparation) checkUpgrade(ctx context.Context, spec string) error {
	var u upgrade
	if err := json.Unmarshal([]byte(spec), &u); err != nil {
		return errcode.Errorf(errcode.Invalid, "%s: %w", upgradeVariable, err)
	}

	cluster := rollout.Probe(ctx, u.Nodes)
	err := errors.Join(p.rehearse(ctx, cluster, u), cluster.CheckQuorum(u.Replicas))
	switch {
	case err == nil:
		return ctx.Err()
	case !cluster.Runs() && !u.Running:
		fmt.Fprintf(p.out, "warning: %v\nThe cluster is down, so the upgrade goes ahead.\n", err)
		return ctx.Err()
	}
	return errcode.Errorf(errcode.Invalid, "%w\nThe upgrade is refused, and no pod was restarted. "+
		"To skip this check, set upgradeCheck.enabled=false", err)
}

// rehearse checks the new settings: that they are valid, that the sinks open, that the certificates suit the running
// nodes, and that the receivers' secrets are readable.
func (p *preparation) rehearse(ctx context.Context, cluster rollout.Cluster, u upgrade) error {
	// A node starts even with a wrong time zone, so that is only a warning.
	if err := config.CheckTimeZone(); err != nil {
		fmt.Fprintf(p.out, "warning: %v\n", err)
	}

	cfg, err := p.configure()
	if err != nil {
		return u.warnIfUnmounted(err, p.out)
	}

	return errors.Join(
		u.warnIfUnmounted(corecmd.CheckSinks(cfg), p.out),
		cluster.CheckTrust(certificatesIn("", p.node.TLSCert), certificatesIn("", p.node.TLSCA)),
		u.warnIfUnmounted(p.checkReceivers(ctx, cluster, u.TokenFile), p.out))
}

func (p *preparation) checkReceivers(ctx context.Context, cluster rollout.Cluster, tokenFile string) error {
	token, err := os.ReadFile(tokenFile)
	if err != nil {
		return err
	}
	cas, err := certs.Pool(p.node.TLSCA)
	if err != nil {
		return err
	}

	receivers, err := cluster.WorkingReceivers(ctx, cas, strings.TrimSpace(string(token)))
	if err != nil { // for example, this upgrade replaces the token
		fmt.Fprintf(p.out, "warning: the receivers' secrets are not checked: %v\n", err)
		return nil
	}

	for _, d := range receivers {
		if problem := notify.CheckSecrets(d, filepath.Join(p.node.DataDir, "secrets")); problem != nil {
			err = errors.Join(err, fmt.Errorf("receiver %s: %w", d.Name, problem))
		}
	}
	return err
}
