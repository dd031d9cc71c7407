package core

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"signalbox/core/api"
	"signalbox/core/auth"
	"signalbox/core/fsm"
	"signalbox/internal/condition"
	"signalbox/internal/textfile"
)

// DeclaredToken is an access token in a node's configuration. It is not replicated.
type DeclaredToken struct {
	Name   string `yaml:"name" help:"name in $audit and signalbox token list"`
	Role   string `yaml:"role" help:"read, operate or admin"`
	Secret string `yaml:"secret" secret:"true" reload:"true" help:"at least 32 characters; file:PATH is reread on change"`
}

// pass reads and validates the token's secret, and returns the token in the form that authentication uses.
func (t DeclaredToken) pass() (fsm.Pass, error) {
	secret := t.Secret
	if path, ok := strings.CutPrefix(secret, "file:"); ok {
		text, err := textfile.ReadFile(os.ReadFile, path)
		if err != nil {
			return fsm.Pass{}, err
		}
		secret = string(text)
	}

	secret = strings.TrimSpace(secret)
	p := fsm.Pass{Kind: fsm.PassToken, Name: t.Name, Role: auth.Role(t.Role), Hash: sha256.Sum256([]byte(secret))}
	return p, api.CheckDeclared(p, secret)
}

// declaredTokens reads the secrets. It returns the usable tokens, and an error for each unusable token.
func (c *Config) declaredTokens() (usable []fsm.Pass, errs []error) {
	for _, t := range c.Tokens {
		p, err := t.pass()
		if err == nil && slices.ContainsFunc(usable, func(x fsm.Pass) bool { return x.Name == p.Name || x.Hash == p.Hash }) {
			err = errors.New("another token has the same name or secret")
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("tokens: %q: %w", t.Name, err))
			continue
		}
		usable = append(usable, p)
	}
	return usable, errs
}

func (n *Node) tokenConditions() (list []condition.Condition) {
	_, errs := n.cfg.declaredTokens()
	for _, err := range errs {
		list = append(list, condition.New(condition.TokenDisabled, "",
			"A declared token is disabled on %s: %v", n.cfg.NodeID, err))
	}
	return list
}
