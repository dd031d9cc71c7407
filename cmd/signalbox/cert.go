package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/internal/certs"
	"signalbox/internal/errcode"
)

// caKey is the file with the CA's private key. It must stay secret for as long as the CA is trusted.
const caKey = "ca.key"

func certCommand() *cobra.Command {
	c := &cobra.Command{Use: "cert", Short: "Create TLS certificates for core nodes and agents"}
	c.AddCommand(
		certMaker("ca", "Create the certificate authority (ca.pem and ca.key)",
			cobra.NoArgs, func(dir string, _ []string) (string, error) { return makeAuthority(dir) }),
		certMaker("node NAME=HOST[,HOST…] …", "Issue or renew node certificates, to copy into each data directory",
			cobra.MinimumNArgs(1), makeNodes),
		certMaker("agent NAME …", "Issue agent certificates, to copy into each data directory (or use agents invite)",
			cobra.MinimumNArgs(1), makeAgents),
	)
	return c
}

// certMaker builds a subcommand of cert. It prints the text that run returns, also after an error, so that the user
// sees which certificates were written.
func certMaker(use, short string, args cobra.PositionalArgs, run func(dir string, args []string) (string, error)) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Args: args}
	dir := c.Flags().String("dir", ".", "directory of the CA and of the issued certificates")
	c.RunE = func(c *cobra.Command, args []string) error {
		said, err := run(*dir, args)
		fmt.Fprint(c.OutOrStdout(), said)
		return err
	}
	return c
}

func makeAuthority(dir string) (string, error) {
	for _, name := range []string{certs.CAFile, caKey} {
		if _, err := os.Stat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return "", errcode.Errorf(errcode.Conflict, "%s is there already: all certificates that it signed depend on it. "+
				"For another authority choose another --dir", filepath.Join(dir, name))
		}
	}

	cert, key, err := certs.NewAuthority("Signalbox authority of "+time.Now().UTC().Format(time.DateOnly), time.Now())
	if err == nil {
		err = errors.Join(certs.Write(dir, caKey, key), certs.Write(dir, certs.CAFile, cert))
	}
	if err != nil {
		return "", err
	}

	return fmt.Sprintf("%s  tells others whom to trust; everybody may have it\n"+
		"%s  signs certificates: keep it here or on a stick, never on a server\n",
		filepath.Join(dir, certs.CAFile), filepath.Join(dir, caKey)), nil
}

// readAuthority loads the CA in dir, and also returns its certificate as PEM.
func readAuthority(dir string) (*certs.Authority, []byte, error) {
	a, err := certs.ReadAuthority(filepath.Join(dir, certs.CAFile), filepath.Join(dir, caKey))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, errcode.Errorf(errcode.NotFound, "%w: `signalbox cert ca` makes an authority; --dir names its folder", err)
	}
	if err != nil {
		return nil, nil, err
	}

	ca, err := os.ReadFile(filepath.Join(dir, certs.CAFile))
	return a, ca, err
}

func makeNodes(dir string, args []string) (string, error) {
	a, ca, err := readAuthority(dir)
	if err != nil {
		return "", err
	}

	var said strings.Builder
	for _, arg := range args {
		name, hosts, ok := strings.Cut(arg, "=")
		if !ok || hosts == "" || !isFolderName(name) {
			return said.String(), errcode.Errorf(errcode.Invalid, "%q: write NAME=HOST, for example core1=10.0.0.1: "+
				"the name and the address that `peers` gives for the node", arg)
		}
		names := strings.Split(hosts, ",")
		if err := checkHosts(names); err != nil {
			return said.String(), err
		}

		to := filepath.Join(dir, name, certs.Folder)
		if err := errors.Join(certs.Write(to, certs.CAFile, ca), writeNode(to, a, name, names)); err != nil {
			return said.String(), err
		}
		fmt.Fprintf(&said, "%s  for %s: copy what is in it into the data folder of this node\n", filepath.Dir(to), hosts)
	}
	return said.String(), nil
}

// checkHosts rejects hosts that are empty, or contain a port, a slash or a space. A host with two or more colons passes
// as an IPv6 address.
func checkHosts(hosts []string) error {
	for _, h := range hosts {
		if h == "" || (strings.ContainsAny(h, ":/ ") && strings.Count(h, ":") < 2) {
			return errcode.Errorf(errcode.Invalid, "%q is no host: an address or a name, without a port", h)
		}
	}
	return nil
}

// writeNode issues sign.pem and node.pem.
func writeNode(dir string, a *certs.Authority, name string, hosts []string) error {
	own, err := a.Node(name, hosts, time.Now())
	if err != nil {
		return err
	}
	signs, err := a.ForNode(name, hosts)
	if err != nil {
		return err
	}

	if err := certs.Write(dir, certs.SignFile, signs); err != nil {
		return err
	}
	return certs.Write(dir, certs.NodeFile, own)
}

// isFolderName reports whether name is a single path element, which cannot lead to another folder.
func isFolderName(name string) bool {
	special := name == "" || name == "." || name == ".."
	return !special && !strings.ContainsAny(name, `/\`) && filepath.IsLocal(name)
}

func makeAgents(dir string, args []string) (string, error) {
	a, ca, err := readAuthority(dir)
	if err != nil {
		return "", err
	}

	var said strings.Builder
	for _, name := range args {
		own, err := a.Agent(name, time.Now())
		if err != nil {
			return said.String(), err
		}

		to := filepath.Join(dir, strings.NewReplacer("/", "-", `\`, "-").Replace(name))
		if !isFolderName(filepath.Base(to)) {
			return said.String(), errcode.Errorf(errcode.Invalid, "%q is no name of an agent", name)
		}

		to = filepath.Join(to, certs.Folder)
		if err := errors.Join(certs.Write(to, certs.CAFile, ca), certs.Write(to, certs.AgentFile, own)); err != nil {
			return said.String(), err
		}
		fmt.Fprintf(&said, "%s  for the agent %s: copy what is in it into the data folder on its device\n", filepath.Dir(to), name)
	}
	return said.String(), nil
}
