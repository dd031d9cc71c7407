package nodecert

import (
	"crypto/sha256"
	"sync"
	"time"

	"signalbox/edge/certs"
	"signalbox/edge/wire"
)

// bundleFor is how long a bundle is reused: every heartbeat of every agent asks for it.
const bundleFor = time.Second

// Bundle returns a function that says what agents should trust, or nil without a CA file. Its result is zero while
// the file is unusable.
func (c Cert) Bundle(caFile string) func() wire.CABundle {
	if caFile == "" {
		return nil
	}
	var mu sync.Mutex
	var last wire.CABundle
	var read time.Time
	return func() wire.CABundle {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(read) > bundleFor {
			if now := c.readBundle(caFile); now != last { // sessions share one copy
				last = now
			}
			read = time.Now()
		}
		return last
	}
}

func (c Cert) readBundle(caFile string) wire.CABundle {
	text, _ := certs.Read(caFile) // status reports it
	cas := certs.Parse(text)
	b := wire.CABundle{PEM: string(certs.Encode(cas))}
	if len(b.PEM) > wire.MaxBundleBytes {
		return wire.CABundle{}
	}
	signer, _ := c.Signer() // without one the node issues nothing
	for _, ca := range cas {
		if signer != nil && certs.Issued(ca, signer.Certificate()) {
			b.Issuer = sha256.Sum256(ca.Raw)
		}
	}
	return b
}
