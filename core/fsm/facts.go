package fsm

import (
	"fmt"
	"slices"
	"time"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

// AgentFacts is what the cluster knows about an agent beside its report, from feature.AgentFacts on.
type AgentFacts struct {
	CertificateExpires int64  // µs, for the certificate that it last connected with; 0 = none or unknown
	EstimatedTimes     uint64 // see wire.Estimates
	ParksOnStop        bool   // the agent's own park_on_stop setting, from feature.UnconfirmedAlerts on
	TrustedCAs         string // see wire.Trusted, from feature.TrustedCAs on
}

// Fields implements wire.Record. It leaves out ParksOnStop and TrustedCAs, which earlier levels do not have.
func (x *AgentFacts) Fields(f *wire.Fields) {
	f.Int(&x.CertificateExpires)
	wire.Uint(f, &x.EstimatedTimes)
}

// factFields are the columns of AgentFacts.row in agents$status.
var factFields = fieldsOf("certificate_expires", column.Timestamp, "estimated_times", column.BigInt,
	"trusted_cas", column.String)

func (x *AgentFacts) row() []column.Datum {
	return []column.Datum{{I: x.CertificateExpires, Null: x.CertificateExpires == 0},
		column.I64(int64(x.EstimatedTimes)), {S: x.TrustedCAs, Null: x.TrustedCAs == ""}}
}

// factsHealthSchema is the schema of $health from feature.AgentFacts on.
var factsHealthSchema = &column.Schema{Name: ddl.HealthStream, Fields: slices.Concat(fleetHealthSchema.Fields,
	fieldsOf("agent_certificate_days", column.BigInt))}

// queryHealthSchema is the schema of $health from feature.QueryHealth on.
var queryHealthSchema = &column.Schema{Name: ddl.HealthStream, Fields: slices.Concat(factsHealthSchema.Fields,
	fieldsOf("query_name", column.String, "query_suspended", column.Boolean,
		"busy_percent", column.BigInt, "costliest_query", column.String))}

// HealthSchemaAt returns the schema of $health at a feature level.
func HealthSchemaAt(level int) *column.Schema {
	switch {
	case feature.At(level).Has(feature.QueryHealth):
		return queryHealthSchema
	case feature.At(level).Has(feature.AgentFacts):
		return factsHealthSchema
	case feature.At(level).Has(feature.Fleet):
		return fleetHealthSchema
	}
	return engine.HealthSchema
}

type factsItem struct {
	agent string
	facts AgentFacts
}

// Fields implements wire.Record.
func (x *factsItem) Fields(f *wire.Fields) {
	f.String(&x.agent)
	x.facts.Fields(f)
	if f.More(x.facts.ParksOnStop || x.facts.TrustedCAs != "") {
		f.Bool(&x.facts.ParksOnStop)
	}
	if f.More(x.facts.TrustedCAs != "") {
		f.String(&x.facts.TrustedCAs)
	}
}

// FactsItem replaces the facts about an agent. It does not count as contact.
func FactsItem(agent string, facts AgentFacts) Item {
	return record(ItemFacts, &factsItem{agent, facts})
}

// Facts returns the facts about an agent, and false if the agent is unknown or the feature level is too low.
func (m *Machine) Facts(agent string) (AgentFacts, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if a, known := m.st.tracker.Agent(m.st.now(), agent); known && m.st.features().Has(feature.AgentFacts) {
		return AgentFacts(a.Facts), true
	}
	return AgentFacts{}, false
}

// ExpiredCertificate describes the expired certificate of an agent, with the remedy.
func ExpiredCertificate(agent string, expiry time.Time) string {
	return fmt.Sprintf("its certificate expired at %s: run signalbox agents invite %s, then signalbox-edge enroll on "+
		"the gateway, or replace its tls.cert_file", expiry.UTC().Format(time.RFC3339), agent)
}
