package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm/agents"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
)

// Diagnosis is how an agent is doing, from its last report and from what the core has seen.
type Diagnosis struct {
	Reason        string // explains the agent's state; for a live agent, what is wrong with it
	Delay         string // the part of Reason that names a stream which the agent holds back or lags behind
	Hint          string // a setting that the agent suggests; nothing need be wrong
	SilentMinutes int64  // how long the agent had received no message when it was last seen

	// Reported is false if the agent's program is too old to report the following fields.
	Reported                 bool
	Config, Rules            wire.Rollout
	BrokerError              string
	DecodeErrors             uint64
	DecodeError              string
	ClockOffset              int64  // s
	BytesSent, BytesReceived uint64 // this month

	notReady bool // the agent has reported a problem
}

// diagnosisFields are the columns of Diagnosis.Row.
var diagnosisFields = fieldsOf("reason", column.String, "silent_minutes", column.BigInt,
	"config", column.String, "config_desired", column.String, "config_error", column.String,
	"rules", column.String, "rules_desired", column.String, "rules_error", column.String,
	"broker_connected", column.Boolean, "broker_error", column.String,
	"decode_errors", column.BigInt, "decode_error", column.String, "clock_offset_seconds", column.BigInt,
	"month_bytes_sent", column.BigInt, "month_bytes_received", column.BigInt)

// fleetHealthSchema is the schema of $health from FleetLevel on.
var fleetHealthSchema = &column.Schema{Name: ddl.HealthStream, Fields: slices.Concat(
	engine.HealthSchema.Fields, fieldsOf("version", column.String, "waiting", column.BigInt), diagnosisFields)}

// reductionFields are the columns of reductionRow in agents$status.
var reductionFields = fieldsOf("reduce_late", column.BigInt, "reduce_failed", column.BigInt,
	"reduce_dropped", column.BigInt, "reduce_waiting", column.BigInt)

func reductionRow(r *wire.Reduction) []column.Datum {
	if r == nil {
		return slices.Repeat([]column.Datum{column.NullDatum}, len(reductionFields))
	}
	return []column.Datum{column.I64(int64(r.Late)), column.I64(int64(r.Failed)),
		column.I64(int64(r.Dropped)), column.I64(int64(r.Waiting))}
}

// fieldsOf builds column definitions from alternating names and kinds.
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

func (v *statusView) diagnose(a *agents.Agent) (d Diagnosis) {
	r := cmp.Or(a.Report, &wire.Report{})
	d.Reported = a.Report != nil
	if d.Reported {
		d.SilentMinutes = max(0, a.Seen-max(a.LastMessage, r.Started/1000)) / time.Minute.Microseconds()
		d.Config, d.Rules = v.rollout(a, wire.PartConfig, "local"), v.rollout(a, wire.PartRules, "none")
	}

	d.BrokerError = r.SourceError
	d.DecodeErrors = r.DecodeErrors
	d.DecodeError = r.DecodeError
	d.ClockOffset = r.ClockOffset / int64(time.Second)
	// The byte counts are shown only until the month that they are for has ended.
	if v.tick < time.Unix(0, r.Month).UTC().AddDate(0, 1, 0).UnixMicro() {
		d.BytesSent = r.BytesSent
		d.BytesReceived = r.BytesReceived
	}

	d.Delay = delayText(a.Lag)
	if a.State != agents.Retired && a.State != agents.Revoked {
		var problem string
		problem, d.Hint = r.SplitProblem()
		d.notReady = cmp.Or(problem, r.SourceError, d.Config.Error, d.Rules.Error) != ""
		if d.Hint == wire.OpenWindows { // this is information, not a suggested setting
			d.Hint = ""
		}
	}

	reasons := []string{d.Delay, v.reason(a, r, &d), rejectionText(a)}
	if strings.HasPrefix(d.Hint, wire.LostSession) {
		reasons = append(reasons, d.Hint)
	}
	d.Reason = strings.Join(slices.DeleteFunc(reasons, func(text string) bool { return text == "" }), "; ")
	return d
}

// rollout returns the effective and desired versions of an agent's configuration or rules. unset is the text for an
// empty version. The desired version comes from the declarations, because an offline agent has not heard of it.
func (v *statusView) rollout(a *agents.Agent, part wire.Part, unset string) wire.Rollout {
	reported, desired := a.Report.Rollouts[part], v.desired.For(a.Name)[part]
	out := wire.Rollout{Effective: cmp.Or(reported.Effective, unset), Desired: cmp.Or(desired.Version, unset)}
	switch {
	case !a.Report.Managed && (part == wire.PartRules || desired.Version == ""):
		out.Desired = ""
	case v.desired.Keeps(a.Name, part, reported.Effective):
		out.Error = keptAfterRestore
	case desired.Err != nil:
		out.Error = desired.Err.Error()
	case reported.Desired == desired.Version:
		out.Error = reported.Error
	}

	if !a.Report.Managed && part == wire.PartConfig { // the SQL in an unmanaged agent's own file can fail too
		out.Error = cmp.Or(reported.Error, out.Error)
	}
	return out
}

// silentAfterMinutes is how long a live agent may have no message before that is given as a reason.
const silentAfterMinutes = 10

// reason returns the most important explanation of an agent's state, or "" if there is nothing to say.
func (v *statusView) reason(a *agents.Agent, r *wire.Report, d *Diagnosis) string {
	reported, _ := r.SplitProblem()
	problem := cmp.Or(r.SourceError, reported)
	withProblem := func(text string) string {
		if problem != "" {
			text += "; last problem: " + problem
		}
		return text
	}

	switch {
	case a.State == agents.Retired:
		return "retired by an operator"
	case a.State == agents.Revoked:
		return "its certificates are revoked: invite it again, or retire it"
	case a.Facts.CertificateExpires != 0 && a.Facts.CertificateExpires < v.tick:
		return ExpiredCertificate(a.Name, time.UnixMicro(a.Facts.CertificateExpires))
	case a.ParkedBy != agents.NotParked:
		return parkingText(a)
	case a.Excused && strings.HasSuffix(r.Problem, wire.OpenWindows):
		return "signed off; " + wire.OpenWindows
	case a.Excused:
		return "signed off with everything delivered"
	case a.Stop == wire.Parked:
		return fmt.Sprintf("signed off with %d readings still in its spool", a.UnsentBacklog)
	case a.Stop != wire.Running:
		return withProblem("stopped without parking, so its sources may be queueing")
	case a.State == agents.Offline:
		return withProblem("did not sign off: no network, no power or a crash")
	case problem != "":
		return problem
	case d.Config.Error != "":
		return "configuration: " + d.Config.Error
	case d.Rules.Error != "":
		return "on-board rules: " + d.Rules.Error
	case a.State == agents.Backlog:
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

func parkingText(a *agents.Agent) string {
	if a.ParkedBy == agents.ParkedByOperator {
		return "parked by an operator"
	}
	reason := "silent after a reading that met parked_when of stream " + a.ParkingStream
	if !a.Excused {
		reason += fmt.Sprintf(", with %d readings still in its spool", a.UnsentBacklog)
	}
	return reason
}

// rejectionShownFor is how long (µs) an agent must send without a rejection before its Reason stops showing the last
// one.
const rejectionShownFor = 60 * 1_000_000

func rejectionText(a *agents.Agent) string {
	connected := a.State == agents.Live || a.State == agents.Backlog
	if a.Rejection == "" || !connected || a.LastMessage > a.RejectedAt+rejectionShownFor {
		return ""
	}
	return "the core rejects readings (see $rejected): " + a.Rejection
}

// delayText describes the lag of a live agent, or is "". The built-in alert StreamHeldBack matches the first words.
func delayText(lag agents.Lag) string {
	text := func(verb, detail string) string {
		since := time.UnixMicro(lag.Since).UTC().Format(time.RFC3339)
		return fmt.Sprintf("%s stream %s since %s: %s", verb, lag.Stream, since, detail)
	}

	switch lag.Reason {
	case stream.ReasonBehind:
		return text("holds back", holdingText(lag))
	case stream.ReasonDelayed:
		return text("lags on", "tables that cannot take late readings wait for it, and the others are revised")
	case stream.ReasonFarBehind:
		return text("lags on", "tables that cannot take late readings wait for it, and the others are revised "+
			"for up to a day; it trails by over two minutes, so "+checkClocks)
	case stream.ReasonLagging:
		return text("lags on", "windows no longer wait for it, and alerts on tables may miss it; "+checkClocks)
	}
	return ""
}

const checkClocks = "check the clocks of its devices"

// holdingText explains why an agent holds a stream back.
func holdingText(lag agents.Lag) string {
	switch {
	case lag.SourceBehind:
		return "its source has unread messages"
	case !lag.Overdue:
		return fmt.Sprintf("its linger is %v", time.Duration(lag.Linger)*time.Microsecond)
	}
	return "its readings have old timestamps; " + checkClocks
}

// applyHealth adds rows of $health or $conditions to the engine's input.
func (m *Machine) applyHealth(d []byte, schema *column.Schema) error {
	r := codec.NewReader(d, "health item")
	rows := r.Rows(schema)
	if err := r.End(); err != nil {
		return err
	}
	if m.st.engine.Has(schema.Name) { // the stream may have been dropped
		m.input.Batches = append(m.input.Batches, engine.StreamBatch{Stream: schema.Name, Rows: rows})
	}
	return nil
}
