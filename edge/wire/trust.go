package wire

import (
	"net/http"
	"net/url"
)

// MaxBundleBytes bounds CABundle.PEM.
const MaxBundleBytes = 256 << 10

// AcceptTrusted adds to the core's answer, after Features.AddTo, that it takes the message Trusted.
func AcceptTrusted(h http.Header) { h.Set(featuresHeader, h.Get(featuresHeader)+"&trusted=1") }

// AcceptsTrusted reports whether the core has called AcceptTrusted.
func AcceptsTrusted(h http.Header) bool {
	v, _ := url.ParseQuery(h.Get(featuresHeader))
	return v.Get("trusted") == "1"
}

// Trusted says which CAs an agent trusts, with a new connection and when they change.
type Trusted struct {
	Text   string   // for people
	Digest [32]byte // SHA-256 of their PEM; zero = an operator maintains them, and the agent wants no CABundle
}

func (*Trusted) kind() byte { return kindTrusted }

// Fields implements Record.
func (m *Trusted) Fields(f *Fields) {
	f.Text(&m.Text, MaxTextBytes, "text")
	f.Fixed(m.Digest[:])
}

// CABundle has the CAs that a node trusts. It answers the first Trusted, and is sent again when it changes.
type CABundle struct {
	PEM    string   // "" = those of the agent
	Issuer [32]byte // SHA-256 of the one under which the node issues certificates; zero = it issues none
}

func (*CABundle) kind() byte { return kindCABundle }

// Fields implements Record.
func (m *CABundle) Fields(f *Fields) {
	f.Text(&m.PEM, MaxBundleBytes, "CA bundle")
	f.Fixed(m.Issuer[:])
}
