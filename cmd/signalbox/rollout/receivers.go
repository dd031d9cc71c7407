package rollout

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"slices"

	"signalbox/core/api"
	"signalbox/core/notify"
	"signalbox/engine/ddl"
)

// WorkingReceivers returns the declarations of the receivers that report no error. Failing receivers are left out,
// because an upgrade cannot make them worse and may fix them.
func (c Cluster) WorkingReceivers(ctx context.Context, cas *x509.CertPool, token string) ([]ddl.Document, error) {
	if !c.Runs() {
		return nil, errors.New("no node is reachable")
	}

	get := func(path string, into any) error {
		_, body, err := c.ready()[0].get(ctx, &tls.Config{RootCAs: cas}, path, token)
		if err != nil {
			return err
		}
		return json.Unmarshal(body, into)
	}

	var declared []ddl.Document
	if err := get("/v1/documents?kind="+string(ddl.KindReceiver), &declared); err != nil {
		return nil, err
	}
	var states []notify.Status
	if err := get(api.ReceiversPath, &states); err != nil {
		return nil, err
	}

	return slices.DeleteFunc(declared, func(d ddl.Document) bool {
		return slices.ContainsFunc(states, func(s notify.Status) bool { return s.Name == d.Name && s.Error != "" })
	}), nil
}
