package ingest

import (
	"strings"
	"sync/atomic"
	"time"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine/column/text"
	"signalbox/internal/feature"
)

// An older agent does not reconnect when it has renewed its certificate. To keep an alert from firing for the replaced
// certificate, a connection whose certificate expires within recheckBefore is closed after recheckAfter.
const (
	recheckBefore = 60 * 24 * time.Hour
	recheckAfter  = 24 * time.Hour
)

// factsState is what a connection has shown of the fsm.AgentFacts. It belongs to the goroutine that reads the
// connection.
type factsState struct {
	expiry     time.Time // of the agent's certificate; zero = it has none
	estimates  *wire.Estimates
	trusted    *wire.Trusted
	offeredCAs wire.CABundle   // the CAs that the agent was last offered
	proposed   *fsm.AgentFacts // the facts that were last proposed, which the log may not have yet
	parks      *bool           // see wire.ParksOnStop
	factsLevel int             // the feature level at which the facts were last compared with the cluster's
	factsKnown atomic.Bool     // the log has the current facts, or they are proposed
}

// replicateFacts proposes the facts that this connection has shown, if they differ from the cluster's.
func (x *session) replicateFacts() {
	m := x.server.Machine
	if m == nil {
		return
	}

	level := m.Level()
	known := x.factsKnown.Load() && x.factsLevel == level
	if known || !feature.At(level).Has(feature.AgentFacts) || !x.caughtUp() {
		return
	}
	x.factsKnown.Store(true)
	x.factsLevel = level

	stored, _ := m.Facts(x.agent)
	facts := stored
	facts.CertificateExpires = max(0, x.expiry.UnixMicro())
	if x.parks != nil && feature.At(level).Has(feature.UnconfirmedAlerts) {
		facts.ParksOnStop = *x.parks
	}
	if x.estimates != nil {
		facts.EstimatedTimes = x.estimates.Readings
	}
	if x.trusted != nil && feature.At(level).Has(feature.TrustedCAs) {
		facts.TrustedCAs = strings.ToValidUTF8(x.trusted.Text, "")
	}

	if facts == stored && (x.proposed == nil || *x.proposed == facts) {
		return
	}
	x.proposed = &facts
	// After a failure, the next heartbeat proposes them again. done gets the error of queueing, and later that of the
	// proposal.
	done := func(_ fsm.Result, err error) {
		if err != nil {
			x.factsKnown.Store(false)
		}
	}
	done(fsm.Result{}, x.server.Proposer.enqueueGrouped(fsm.FactsItem(x.agent, facts), groupInterval, done))
}

// certificateIsStale reports whether the agent should reconnect to show its current certificate; see recheckBefore.
func (x *session) certificateIsStale() bool {
	if time.Since(x.welcomed) < recheckAfter {
		return false
	}
	left := x.expiry.Sub(x.server.Clock())
	return left > 0 && left < recheckBefore
}

// Expired records that a TLS handshake failed because an agent's certificate has expired. It returns a line for the
// log, or "" if that was already known. The peer has not proved that it has the private key, so this never replaces a
// stored expiry.
func (s *AgentServer) Expired(agent string, expiry time.Time) (news string) {
	name := text.Visible(agent)
	why := name + ": " + fsm.ExpiredCertificate(name, expiry)
	if facts, ok := s.Machine.Facts(agent); ok && facts.CertificateExpires == 0 {
		facts.CertificateExpires = expiry.UnixMicro()
		// If this fails, the agent's next attempt repeats it.
		_ = s.Proposer.enqueueGrouped(fsm.FactsItem(agent, facts), groupInterval, func(fsm.Result, error) {})
	}

	if !s.noteRefusal(agent, why) {
		return ""
	}
	return "refused the agent " + why
}
