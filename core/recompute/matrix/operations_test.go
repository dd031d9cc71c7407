package matrix

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/core/catalog"
	"signalbox/engine/column"
)

// operation is a column of the matrix.
type operation struct {
	name    string
	do      func(*site)
	want    reference
	repairs bool // the streams do not declare late_data 'report'
	aged    bool // history has begun to expire
	empty   bool // do declares the tables
}

var operations = []operation{
	{name: "tunnel", do: func(s *site) { s.outage(reconnect-4*minute, reconnect, roaming) }},
	{name: "night", do: func(s *site) { s.outage(reconnect-12*hour, reconnect, roaming) }},
	{name: "report", do: lateBacklog},
	{name: "refresh", do: refreshAsReported},
	{name: "refresh-aged", do: refreshAsReported, aged: true},
	{name: "repair", do: repairBacklog, repairs: true},
	{name: "repair-aged", do: repairBacklog, repairs: true, aged: true},
	{name: "import-device", do: importDevice},
	{name: "import", do: importGap},
	{name: "import-aged", do: importGap, aged: true},
	{name: "backfill", do: backfill, empty: true},
	{name: "backfill-aged", do: declareAgain, aged: true},
	{name: "edit", do: editAndRefresh(""), want: edited},
	{name: "edit-from-now", do: editAndRefresh("now"), want: edited},
	{name: "forget", do: forgetDevice, want: withoutNewcomer},
	{name: "forget-aged", do: forgetDevice, want: withoutNewcomer, aged: true},
	{name: "kill", do: kill},
	{name: "restore", do: restoreBeforeEdit},
	{name: "sync", do: syncEmptyDatabase},
}

// lateBacklog is three days of two devices, and one reading that its successors have overtaken.
func lateBacklog(s *site) {
	s.withholds = func(r reading) bool { return r.device == steady && r.time == outage+day-minute }
	s.outage(outage, reconnect, roaming, sleeper)
	s.send(s.clock.Load()+second, func(a *agent) []reading {
		return slices.DeleteFunc(slices.Clone(s.withheld), func(r reading) bool { return r.device != a.device })
	})
	s.runUntil(reconnect + 2*minute)
	s.noteRows()
}

func repairBacklog(s *site) {
	lateBacklog(s)
	s.repair()
}

func refreshAsReported(s *site) {
	lateBacklog(s)
	for _, m := range s.catalog.Missed() {
		var r catalog.RefreshRequest
		must(fmt.Sscanf(m.Command, "signalbox refresh %s --from %s --to %s", &r.Table, &r.From, &r.To))
		s.refresh(r)
	}
}

func importDevice(s *site) {
	s.withholds = func(r reading) bool { return r.device == newcomer }
	s.runUntil(reconnect)
	s.noteRows()
	s.importWithheld()
}

// importGap fills a gap of a device whose earlier readings came as a backlog.
func importGap(s *site) {
	s.withholds = func(r reading) bool { return r.device == roaming && r.time >= outage && r.time < reconnect-3*minute }
	s.outage(outage-3*minute, outage+3*minute, roaming)
	s.runUntil(reconnect)
	s.noteRows()
	s.importWithheld()
}

func backfill(s *site) {
	s.runUntil(reconnect)
	s.declare(s.project.tables, "")
}

// declareAgain is a backfill after which a table can be whole, because it shows its stored rows from before history.
func declareAgain(s *site) {
	s.runUntil(reconnect)
	drops := ""
	for _, name := range slices.Backward(s.project.names()) {
		drops += "DROP STREAMING TABLE " + name + ";"
	}
	s.apply(catalog.Request{Files: []catalog.File{catalog.Text("drop.sql", drops)}})
	s.settle()
	for _, step := range s.declare(s.project.tables, "") {
		if strings.Contains(step.Reason, " since ") {
			s.warn(step.Name, step.Reason)
		}
	}
}

func editAndRefresh(from string) func(*site) {
	return func(s *site) {
		s.runUntil(outage)
		s.settle()
		edited := s.project.edited()
		s.noteMovedKeys(edited)
		s.declare(edited, from)
		s.runUntil(reconnect)
		s.settle()
		s.refreshAll()
	}
}

func forgetDevice(s *site) {
	s.runUntil(reconnect)
	s.noteRows()
	s.forget(newcomer)
}

// kill loses all memory, while results.db and the database are ahead of the snapshot.
func kill(s *site) {
	s.runUntil(outage)
	older := s.snapshot()
	s.runUntil(outage + day)
	s.settle()
	s.runUntil(reconnect)
	s.stop()
	s.start(older)
}

// restoreBeforeEdit goes back to a backup. The database keeps what the lost edit has written.
func restoreBeforeEdit(s *site) {
	s.runUntil(reconnect)
	s.settle()
	s.stop()
	backup, files := s.snapshot(), s.copyFiles()
	s.start(backup)
	s.declare(s.project.edited(), "2023-01-01")
	s.settle()
	s.stop()
	s.log = s.log[:backup.entries]
	s.dir = files
	s.cluster = "restored"
	s.clock.Add(10 * second)
	s.start(backup)
	s.runUntil(reconnect + minute)
	s.refreshAll()
}

func syncEmptyDatabase(s *site) {
	s.runUntil(reconnect)
	s.settle()
	s.database.truncate()
	if s.observer != nil {
		s.syncUserTables()
	}
	s.check(s.catalog.SyncSink(s.t.Context(), catalog.SyncRequest{Sink: s.database.Name()}))
}

// thresholdRules has a rule for each table that only its highest value meets.
func thresholdRules(p *project, peaks map[string]peak) catalog.File {
	text := "groups:\n- name: matrix\n  rules:\n"
	for _, x := range p.tables {
		schema, condition := p.relation(x).Schema, "true"
		if c, value := measure(schema), peaks[x.name].value; c >= 0 {
			condition = fmt.Sprintf("`%s` >= %e", schema.Fields[c].Name, value-math.Abs(value)*1e-6)
		}
		var by []string
		for _, f := range schema.Fields {
			if f.Type.Kind == column.String {
				by = append(by, f.Name)
			}
		}
		text += fmt.Sprintf("  - {alert: %s, from: %[1]s, expr: %q, by: [%s]}\n", x.name, condition, strings.Join(by, ", "))
	}
	return catalog.Text("rules.yaml", text)
}
