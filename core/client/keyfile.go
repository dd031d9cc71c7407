package client

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"signalbox/internal/atomicfile"
	"signalbox/internal/errcode"
)

// KeyFile is the content of admin.key in a node's data directory. Whoever can read that file is an admin. It has the
// node's address, the means to verify its certificate, and a token that changes with each start.
type KeyFile struct {
	Core       string `json:"core"`
	ServerName string `json:"server_name,omitempty"` // a name in the node's certificate
	CA         string `json:"ca,omitempty"`          // PEM
	Token      string `json:"token"`
}

const keyFile = "admin.key"

// Write saves the file in a data directory, readable only by its owner.
func (k *KeyFile) Write(dir string) error {
	text, err := json.Marshal(k)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, keyFile), append(text, '\n'), 0o600)
}

// ReadKeyFile reads admin.key from a data directory.
func ReadKeyFile(dir string) (*KeyFile, error) {
	text, err := os.ReadFile(filepath.Join(dir, keyFile))
	if err != nil {
		return nil, errcode.Errorf(errcode.Invalid,
			"%w: name the data_dir of a core node that runs on this machine, and be the user that it runs as, or root", err)
	}
	k := &KeyFile{}
	if err := json.Unmarshal(text, k); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, keyFile), err)
	}
	return k, nil
}
