package ingest

import "crypto/sha256"

// offerCAs sends this node's CAs to an agent that follows them: once, and again when they change.
func (x *session) offerCAs() {
	if x.trusted == nil || x.trusted.Digest == [32]byte{} || x.server.CAs == nil {
		return
	}
	bundle := x.server.CAs()
	if bundle.PEM == "" || bundle == x.offeredCAs {
		return
	}
	first := x.offeredCAs.PEM == "" // later, the agent's digest may predate the last offer
	x.offeredCAs = bundle
	if first && sha256.Sum256([]byte(bundle.PEM)) == x.trusted.Digest {
		bundle.PEM = ""
	}
	x.push(&bundle)
}
