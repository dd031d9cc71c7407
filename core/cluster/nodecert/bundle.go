package nodecert

import (
	"crypto/sha256"
	"sync"
	"time"

	"signalbox/edge/wire"
	"signalbox/internal/certs"
)

// bundleFor is how long a bundle is cached, because it is requested for every heartbeat of every agent.
const bundleFor = time.Second

// Bundle returns a function that returns the CAs that agents should trust, or nil if there is no CA file. The function
// returns the zero bundle while the file is unusable.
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
			// An unchanged bundle is not replaced, so that all sessions share one copy of its text.
			if now := c.readBundle(caFile); now != last {
				last = now
			}
			read = time.Now()
		}
		return last
	}
}

func (c Cert) readBundle(caFile string) wire.CABundle {
	text, _ := certs.Read(caFile) // the node's status reports the error
	cas := certs.Parse(text)
	b := wire.CABundle{PEM: string(certs.Encode(cas))}
	if len(b.PEM) > wire.MaxBundleBytes {
		return wire.CABundle{}
	}

	signer, _ := c.Signer() // without a signer, the node issues no certificates
	for _, ca := range cas {
		if signer != nil && certs.Issued(ca, signer.Certificate()) {
			b.Issuer = sha256.Sum256(ca.Raw)
		}
	}
	return b
}
