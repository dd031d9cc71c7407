package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"signalbox/core/api"
	"signalbox/core/auth"
	"signalbox/core/client"
	"signalbox/core/client/admin"
	"signalbox/internal/certs"
	"signalbox/internal/routine"
)

// Secure creates a CA in dir, and issues certificates to the nodes and the agent. Call it before they start.
func Secure(dir string, nodes int, agent string) error {
	cert, key, err := certs.NewAuthority("load", time.Now())
	if err != nil {
		return err
	}
	if err := errors.Join(certs.Write(dir, "ca.key", key), certs.Write(dir, certs.CAFile, cert)); err != nil {
		return err
	}
	ca, err := certs.ReadAuthority(filepath.Join(dir, certs.CAFile), filepath.Join(dir, "ca.key"))
	if err != nil {
		return err
	}

	write := func(name, file string, own []byte, err error) error {
		to := filepath.Join(dir, name, certs.Folder)
		return errors.Join(err, certs.Write(to, certs.CAFile, cert), certs.Write(to, file, own))
	}

	for i := range nodes {
		own, err := ca.Node(CoreName(i), []string{"127.0.0.1"}, time.Now())
		if err := write(CoreName(i), certs.NodeFile, own, err); err != nil {
			return err
		}
	}

	own, err := ca.Agent(agent, time.Now())
	return write(agent, certs.AgentFile, own, err)
}

// Enter creates an admin token in a cluster that was set up by Secure, and puts the token and the CA in the environment
// of this process. It retries until ctx ends.
func (c *Cores) Enter(ctx context.Context) error {
	for {
		made, err := admin.NewWith("", client.Access{DataDir: c.Dirs[0]}).
			CreateToken(ctx, api.TokenRequest{Name: "load", Role: auth.Admin})
		if err == nil {
			return errors.Join(
				os.Setenv("SIGNALBOX_TOKEN", made.Secret),
				os.Setenv("SIGNALBOX_CA", filepath.Join(filepath.Dir(c.Dirs[0]), certs.CAFile)),
			)
		}
		if !routine.Pause(ctx, 100*time.Millisecond) {
			return fmt.Errorf("a token: %w", err)
		}
	}
}
