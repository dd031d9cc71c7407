package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/codec"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// Diagnosis is how an agent is doing, from its last report and from what the core has seen.
type Diagnosis struct {
	Reason        string // for its state; of a live agent, what is wrong with it
	Delay         string // the part of Reason that names a stream which it holds back or lags behind
	Hint          string // a setting that the agent suggests; nothing need be wrong
	SilentMinutes int64  // for which it had run without a message when it was last seen

	Reported                 bool // false = its program is too old to report the rest
	Config, Rules            wire.Rollout
	BrokerError              string
	DecodeErrors             uint64
	DecodeError              string
	ClockOffset              int64  // s
	BytesSent, BytesReceived uint64 // this month
}

// diagnosisFields are the columns of Diagnosis.Row.
var diagnosisFields = fieldsOf("reason", column.String, "silent_minutes", column.BigInt,
	"config", column.String, "config_desired", column.String, "config_error", column.String,
	"rules", column.String, "rules_desired", column.String, "rules_error", column.String,
	"broker_connected", column.Boolean, "broker_error", column.String,
	"decode_errors", column.BigInt, "decode_error", column.String, "clock_offset_seconds", column.BigInt,
	"month_bytes_sent", column.BigInt, "month_bytes_received", column.BigInt)

// FleetHealthSchema is that of $health from FleetLevel on.
var FleetHealthSchema = &column.Schema{Name: ddl.HealthStream, Fields: slices.Concat(
	engine.HealthSchema.Fields, fieldsOf("version", column.String, "waiting", column.BigInt), diagnosisFields)}

// fieldsOf takes names and kinds by turns.
func fieldsOf(list ...any) (fields []column.Field) {
	for pair := range slices.Chunk(list, 2) {
		fields = append(fields, column.Field{Name: pair[0].(string), Type: column.Of(pair[1].(column.Kind))})
	}
	return fields
}

// Row returns the columns that agents$status and $health share.
func (d *Diagnosis) Row() []column.Datum {
	text := func(s string) column.Datum { return column.Datum{S: strings.ToValidUTF8(s, ""), Null: s == ""} }
	if !d.Reported {
		row := slices.Repeat([]column.Datum{column.NullDatum}, len(diagnosisFields))
		row[0] = text(d.Reason)
		return row
	}
	return []column.Datum{text(d.Reason), column.I64(d.SilentMinutes),
		text(d.Config.Effective), text(d.Config.Desired), text(d.Config.Error),
		text(d.Rules.Effective), text(d.Rules.Desired), text(d.Rules.Error),
		column.Bool(d.BrokerError == ""), text(d.BrokerError),
		column.I64(int64(d.DecodeErrors)), text(d.DecodeError), column.I64(d.ClockOffset),
		column.I64(int64(d.BytesSent)), column.I64(int64(d.BytesReceived))}
}

func (s *state) diagnose(a *agent) (d Diagnosis) {
	r := cmp.Or(a.report, &wire.Report{})
	if d.Reported = a.report != nil; d.Reported {
		d.SilentMinutes = max(0, a.seen-max(a.lastMessage, r.Started/1000)) / time.Minute.Microseconds()
		d.Config, d.Rules = s.rollout(a, wire.PartConfig, "local"), s.rollout(a, wire.PartRules, "none")
	}
	d.BrokerError, d.DecodeErrors, d.DecodeError = r.SourceError, r.DecodeErrors, r.DecodeError
	d.ClockOffset = r.ClockOffset / int64(time.Second)
	if s.tick < time.Unix(0, r.Month).UTC().AddDate(0, 1, 0).UnixMicro() {
		d.BytesSent, d.BytesReceived = r.BytesSent, r.BytesReceived
	}
	d.Delay = s.delayText(a)
	if a.retired == 0 && a.revoked == 0 {
		_, d.Hint = r.SplitProblem()
	}
	reasons := []string{d.Delay, s.reason(a, r, &d), s.rejectionText(a)}
	d.Reason = strings.Join(slices.DeleteFunc(reasons, func(text string) bool { return text == "" }), "; ")
	return d
}

// rollout takes the desired version from the declarations, because an agent that is offline has not heard of it.
func (s *state) rollout(a *agent, part wire.Part, unset string) wire.Rollout {
	reported, desired := a.report.Rollouts[part], s.desired.For(a.name)[part]
	out := wire.Rollout{Effective: cmp.Or(reported.Effective, unset), Desired: cmp.Or(desired.Version, unset)}
	switch {
	case !a.report.Managed && (part == wire.PartRules || desired.Version == ""):
		out.Desired = ""
	case s.desired.Keeps(a.name, part, reported.Effective):
		out.Error = keptAfterRestore
	case desired.Err != nil:
		out.Error = desired.Err.Error()
	case reported.Desired == desired.Version:
		out.Error = reported.Error
	}
	return out
}

// silentAfterMinutes is how long a live agent may have no message before that is given as a reason.
const silentAfterMinutes = 10

func (s *state) reason(a *agent, r *wire.Report, d *Diagnosis) string {
	reported, _ := r.SplitProblem()
	state, problem := s.stateOf(a), cmp.Or(r.SourceError, reported)
	withProblem := func(text string) string {
		if problem != "" {
			text += "; last problem: " + problem
		}
		return text
	}
	switch {
	case state == "retired":
		return "retired by an operator"
	case state == "revoked":
		return "its certificates are revoked: invite it again, or retire it"
	case a.facts.CertificateExpires != 0 && a.facts.CertificateExpires < s.tick:
		return ExpiredCertificate(a.name, time.UnixMicro(a.facts.CertificateExpires))
	case a.parkedBy != notParked:
		return a.parkingReason()
	case a.excused():
		return "signed off with everything delivered"
	case a.stop == wire.Parked:
		return fmt.Sprintf("signed off with %d readings still in its spool", a.back.Readings)
	case a.stop != wire.Running:
		return withProblem("stopped without parking, so its sources may be queueing")
	case state == "offline":
		return withProblem("did not sign off: no network, no power or a crash")
	case problem != "":
		return problem
	case d.Config.Error != "":
		return "configuration: " + d.Config.Error
	case d.Rules.Error != "":
		return "on-board rules: " + d.Rules.Error
	case state == "backlog":
		return "delivering readings from its spool"
	case r.SilentTopics != "":
		return "no message yet on " + r.SilentTopics
	case d.SilentMinutes >= silentAfterMinutes:
		return fmt.Sprintf("no message for %d minutes: check the devices and their topics", d.SilentMinutes)
	case !r.Managed && d.Config.Desired != "":
		return "an agent config matches it, but its file does not say managed: true"
	}
	return ""
}

// maxHintNotices bounds the agents that HintNotices names.
const maxHintNotices = 3

// HintNotices lists the settings that agents suggest.
func (s *Status) HintNotices() (notices []string) {
	for i := range s.Agents {
		if a := &s.Agents[i]; a.Diagnosis.Hint != "" {
			notices = append(notices, "agent "+a.Agent+": "+strings.ToValidUTF8(a.Diagnosis.Hint, ""))
		}
	}
	if more := len(notices) - maxHintNotices; more > 0 {
		return append(notices[:maxHintNotices], fmt.Sprintf("%d more agents suggest a setting", more))
	}
	return notices
}

func (m *Machine) health(d []byte, schema *column.Schema) error {
	r := codec.NewReader(d, "health item")
	rows := r.Rows(schema)
	if err := r.End(); err != nil {
		return err
	}
	if m.st.engine.Has(ddl.HealthStream) { // else somebody dropped it
		m.input.Batches = append(m.input.Batches, engine.StreamBatch{Stream: ddl.HealthStream, Rows: rows})
	}
	return nil
}
