package core_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core"
	"signalbox/core/api"
	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/sample"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/condition"
)

// An incident causes some conditions, and then follows their remedies one after the other.
type incident struct {
	name     string
	cause    func(s *virtualSite) (traffic string) // returns what the devices send from then on
	remedies []remedy
}

// A remedy does what the messages say, and then repeats whatever has caused the conditions, if it can.
type remedy struct {
	ends   names
	follow func(s *virtualSite) (traffic string)
}

// names says what the message of each code must name.
type names map[condition.Code]string

const (
	renamedF1   = "f,id=F1 temp_c=4,code=\"E\"\n"
	brokenF2    = "f,id=F2 celsius=\"warm\",code=\"E\"\n"
	failingCode = "CREATE STREAMING TABLE codes AS SELECT time, CAST(code AS INT) AS n FROM STREAM f"
	lateSamples = `CREATE STREAMING TABLE tens AS SELECT window.start AS time, id, count(*) AS n
		FROM STREAM f WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '10 seconds'), id;`
)

// unlistedF3 is so much that too few readings are rejected for ReadingsRejected.
var unlistedF3 = strings.Repeat("f,id=F3 code=\"E\"\n", 30)

func manyFreezers() string {
	var lines strings.Builder
	for i := range 60 {
		fmt.Fprintf(&lines, "f,id=G%d celsius=-19\n", i)
	}
	return lines.String()
}

func nothing(*virtualSite) string { return healthyFreezers }

var incidents = []incident{
	{"input", func(s *virtualSite) string {
		s.open()
		s.apply("b.sql", failingCode, "b.yaml", freezerRule("Fault", "f", "CAST(code AS INT) > 1"))
		return renamedF1 + brokenF2 + unlistedF3
	}, []remedy{
		{names{condition.RuleInputRefused: "signalbox retire f --name F2"}, func(s *virtualSite) string {
			s.ask("POST", "/v1/retire", `{"stream": "f", "name": "F2"}`)
			return renamedF1 + unlistedF3
		}},
		{names{condition.RuleJoinMisses: "F3"}, func(s *virtualSite) string {
			s.apply("limits.csv", "id,highest\nF1,-15\nF3,\n")
			return renamedF1 + unlistedF3
		}},
		{names{condition.RuleFailing: "g/Fault", condition.TableFailing: "codes"}, func(s *virtualSite) string {
			s.apply("b.sql", strings.Replace(failingCode, "CAST", "try_cast", 1),
				"b.yaml", freezerRule("Fault", "f", "try_cast(code AS INT) > 1"))
			return renamedF1 + unlistedF3
		}},
		{names{condition.RuleFieldVanished: "temp_c"}, func(s *virtualSite) string {
			s.apply("a.sql", fmt.Sprintf(strings.Replace(freezerStream, "STRING)", "STRING, temp_c DOUBLE)", 1), ""))
			return renamedF1 + unlistedF3
		}},
	}},
	{"tables", func(s *virtualSite) string {
		s.cfg.MaxKeys = 50
		s.open()
		s.apply("a.sql", fmt.Sprintf(freezerStream, ", late_data 'report'"))
		s.apply("b.sql", staleTotals)
		s.sendFor(3*time.Minute, healthyFreezers)
		s.send(backlog(5) + fmt.Sprintln("f,id=F1 celsius=-19", time.Now().Add(-2*time.Minute).UnixNano()))
		s.send(manyFreezers())
		return healthyFreezers
	}, []remedy{
		{names{condition.TotalsStale: "totals"}, func(s *virtualSite) string {
			s.ask("POST", "/v1/refresh", `{"table": "totals"}`)
			return healthyFreezers
		}},
		{names{condition.LateRowsMissed: "minutes"}, func(s *virtualSite) string {
			s.ask("POST", "/v1/refresh", `{"table": "minutes", "dismiss": true}`)
			return healthyFreezers
		}},
		{names{condition.StateLimit: "table latest"}, func(s *virtualSite) string {
			s.cfg.MaxKeys = 1000
			s.start()
			s.ask("POST", "/v1/refresh", `{"table": "latest"}`)
			s.answers("SELECT count(*) FROM latest", "[[62]]")
			s.ask("GET", "/readyz", "")
			return healthyFreezers + manyFreezers()
		}},
	}},
	{"repair", func(s *virtualSite) string {
		s.open()
		s.apply("a.sql", fmt.Sprintf(freezerStream, ", late_data 'repair'"))
		s.cfg.History.Keep = 0
		s.start()
		s.send(backlog(5))
		return healthyFreezers
	}, []remedy{{names{condition.RepairFailing: "history.keep"}, func(s *virtualSite) string {
		s.cfg.History.Keep = 720 * time.Hour
		s.start()
		return healthyFreezers
	}}}},
	{"database", func(s *virtualSite) string {
		s.open()
		s.db.shared.Store(true)
		s.ask("POST", "/v1/forget", `{"stream": "f", "key": {"id": "F2"}}`)
		s.db.stamp.Store(nil)
		s.db.refusesRows.Store(true)
		s.send(healthyFreezers)
		s.db.refusesRows.Store(false)
		return healthyFreezers
	}, []remedy{
		{names{condition.PurgeFailing: "forgotten", condition.DestinationShared: "other"}, func(s *virtualSite) string {
			s.db.shared.Store(false)
			return healthyFreezers
		}},
		{names{condition.DatabaseEmptied: "memory", condition.SinkRowsRefused: "a constraint"},
			func(s *virtualSite) string {
				s.ask("POST", "/v1/sinks/sync", `{"sink": "memory"}`)
				s.skip(condition.ListedFor)
				return healthyFreezers
			}},
	}},
	{"source", func(s *virtualSite) string {
		s.open()
		a := s.newAgent()
		a.cfg.Mappings[0].Time.From = "$.at"
		a.cfg.Reduce.SQL = fmt.Sprintf(freezerStream, "") + lateSamples + failingCode
		a.cfg.Reduce.Late = "drop"
		a.start()
		a.queue.Lost("overflow", 3)
		a.sendSamples()
		return healthyFreezers
	}, []remedy{{names{condition.MessagesLost: "3 messages", condition.SamplesLost: "table tens",
		condition.SamplesFailed: "table codes"}, func(s *virtualSite) string {
		s.agent.cfg.Reduce.Late = "keep"
		s.agent.cfg.Reduce.SQL = strings.Replace(s.agent.cfg.Reduce.SQL, "CAST", "try_cast", 1)
		s.skip(condition.ListedFor)
		s.agent.sendSamples()
		return healthyFreezers
	}}}},
	// These need a socket, which stops virtual time. See causedElsewhere.
	{"stated", func(s *virtualSite) string {
		s.open()
		s.db.stated.Store(new(stated(condition.SinkRowsSkipped, condition.RowsDoubled, condition.RowsLeftBehind,
			condition.AlertStatesDropped)))
		s.report(stated(condition.AgentBlocked, condition.SessionLost)...)
		return healthyFreezers
	}, []remedy{{names{condition.SinkRowsSkipped: "stated", condition.RowsDoubled: "stated",
		condition.RowsLeftBehind: "stated", condition.AlertStatesDropped: "stated",
		condition.SessionLost: "agent shop", condition.AgentBlocked: "agent shop"}, func(s *virtualSite) string {
		s.db.stated.Store(nil)
		s.ask("POST", "/v1/sinks/dismiss", `{"sink": "memory"}`)
		s.report()
		return healthyFreezers
	}}}},
	{"agent", func(s *virtualSite) string {
		s.open()
		s.send(healthyFreezers, wire.Gap{Reason: "drop_oldest", Readings: 70})
		s.connect(2)
		s.connect(1)
		return healthyFreezers
	}, []remedy{
		{names{condition.AgentDuplicate: "shop"}, func(s *virtualSite) string {
			s.sendFor(30*time.Minute, "") // the refused agent has stopped
			return healthyFreezers
		}},
		{names{condition.ReadingsDropped: "70 readings"}, nothing},
	}},
	{"quota", func(s *virtualSite) string {
		s.cfg.History.Bytes = 200 << 10
		s.cfg.Archive = core.Archive{To: s.t.TempDir(), Every: 5 * time.Minute}
		s.open()
		s.fill(4)
		return healthyFreezers
	}, []remedy{{names{condition.HistoryShortened: "of f, received from", condition.ArchiveGap: "of f"},
		func(s *virtualSite) string {
			s.cfg.History.Bytes = 0
			s.skip(condition.AlertFor)
			s.fill(4)
			return healthyFreezers
		}}}},
	{"damage", func(s *virtualSite) string {
		s.open()
		s.fill(1)
		s.stop()
		files, _ := filepath.Glob(s.path("history/*.history"))
		content, err := os.ReadFile(files[0])
		s.check(err)
		clear(content[len(content)/2:][:16])
		s.check(os.WriteFile(files[0], content, 0o600))
		s.check(os.WriteFile(s.path("results.db"), bytes.Repeat([]byte("damage"), 1000), 0o600))
		s.cfg.Backup.To = s.t.TempDir()
		s.start()
		return healthyFreezers
	}, []remedy{{names{condition.HistoryLost: "of f, received", condition.ResultsLost: "sqlite",
		condition.BackupIncomplete: "backup"}, func(s *virtualSite) string {
		s.ask("POST", "/v1/refresh", `{"table": "minutes"}`)
		return healthyFreezers
	}}}},
	{"unwritable", func(s *virtualSite) string {
		s.open()
		s.check(os.Rename(s.path("history"), s.path("unmounted")))
		s.fill(1)
		return healthyFreezers
	}, []remedy{{names{condition.HistoryUnwritable: "core1"}, func(s *virtualSite) string {
		s.check(os.Rename(s.path("unmounted"), s.path("history")))
		return healthyFreezers
	}}}},
	{"diverged", func(s *virtualSite) string {
		s.open()
		s.bug = func(e *engine.Engine, in *engine.Input) (*engine.Output, error) {
			out, err := e.Apply(in)
			if err == nil && len(in.Batches) > 0 {
				out.Late = append(out.Late, engine.Refused{})
			}
			return out, err
		}
		s.crash() // the replay computes something else than the log records
		s.start()
		return healthyFreezers
	}, []remedy{{names{condition.StateDiverged: "Keep all data"}, func(s *virtualSite) string {
		s.ask("GET", "/readyz", "") // a single node goes on
		s.check(s.node.Snapshot())
		return healthyFreezers
	}}}},
	{"input advice", func(s *virtualSite) string {
		s.open()
		s.apply("a.sql", fmt.Sprintf(freezerStream, ", late_data 'report'"))
		s.apply("b.sql", failingCode)
		a := s.newAgent()
		a.cfg.Mappings[0].Columns[2].Type = "BIGINT"
		a.start()
		a.publish("F3", `{"code": 1}`)
		a.publishFor(time.Minute, "F1", `{"temp": -19, "code": 1}`)
		for range 10 {
			a.publish("F3", `{"code": `)
			a.publish("F2", `{"temp": "NULL", "code": 1}`)
			a.publishFor(20*time.Second, "F1", `{"temp": -19, "status": 1}`)
		}
		s.send(backlog(1) + "f,id=F1 code=\"E\"")
		return healthyFreezers
	}, []remedy{
		{names{condition.ValuesRefused: "van/F2", condition.FieldVanished: "status", condition.FieldsUnread: "status"},
			func(s *virtualSite) string {
				s.agent.cfg.Mappings[0].Columns[1].NoValue = []string{"NULL"}
				s.agent.cfg.LeftOut = []string{"status"}
				s.agent.start()
				for range 10 {
					s.agent.publishFor(20*time.Second, "F2", `{"temp": "NULL", "code": 1, "status": 1}`)
				}
				return healthyFreezers
			}},
		{names{condition.ReadingsRefused: "van/F3"}, func(s *virtualSite) string {
			s.agent.publishFor(time.Minute, "F3", `{"code": 1}`)
			return healthyFreezers
		}},
		{names{condition.LateRows: "signalbox refresh minutes"}, func(s *virtualSite) string {
			s.ask("POST", "/v1/refresh", `{"table": "minutes", "dismiss": true}`)
			return healthyFreezers
		}},
		{names{condition.RowsRejected: "codes"}, func(s *virtualSite) string {
			s.apply("b.sql", strings.Replace(failingCode, "CAST", "try_cast", 1))
			s.skip(condition.ListedFor)
			return "f,id=F1 code=\"E\""
		}},
	}},
	{"agent advice", func(s *virtualSite) string {
		s.open()
		s.report(condition.New(condition.AgentHint, "", "set linger"))
		s.send("")
		s.say(&wire.Report{Problem: "a meter does not answer"})
		s.apply("b.sql", "CREATE STREAM g (time TIMESTAMP, id STRING, v DOUBLE) OPTIONS (key 'id')",
			"b.yaml", freezerRule("Other", "g JOIN limits USING (id)", "v > highest"),
			"c.yaml", "receivers: [{name: chat, url: 'file:chat', match: [alertname=Other]}]")
		return healthyFreezers + "g,id=G1 v=-19\n"
	}, []remedy{
		{names{condition.AgentUnhealthy: "a meter", condition.AgentHint: "linger"}, func(s *virtualSite) string {
			s.report()
			return healthyFreezers
		}},
		{names{condition.DevicesUnlisted: "G1"}, func(s *virtualSite) string {
			s.apply("limits.csv", "id,highest\nF1,-15\nF2,-15\nG1,-15\n")
			return healthyFreezers
		}},
		{names{condition.ReceiverFailing: "chat"}, func(s *virtualSite) string {
			s.check(os.MkdirAll(s.path("secrets"), 0o700))
			s.check(os.WriteFile(s.path("secrets/chat"), []byte("http://127.0.0.1:1/"), 0o600))
			return healthyFreezers
		}},
	}},
	{"node advice", func(s *virtualSite) string {
		s.cfg.Archive = core.Archive{To: filepath.Join(s.t.TempDir(), "mount", "archive"), Every: time.Minute}
		s.check(os.WriteFile(filepath.Dir(s.cfg.Archive.To), nil, 0o600))
		s.cfg.Backup.To = filepath.Join(filepath.Dir(s.cfg.Archive.To), "backups")
		s.open()
		s.db.isDown.Store(true)
		return healthyFreezers
	}, []remedy{
		{names{condition.SinkFailing: "memory"}, func(s *virtualSite) string {
			s.db.isDown.Store(false)
			return healthyFreezers
		}},
		{names{condition.ArchiveBehind: "archive", condition.NodeUnhealthy: "backup"}, func(s *virtualSite) string {
			s.check(os.Remove(filepath.Dir(s.cfg.Archive.To)))
			s.check(os.MkdirAll(s.cfg.Archive.To, 0o700))
			s.check(os.MkdirAll(s.cfg.Backup.To, 0o700))
			s.start()
			return healthyFreezers
		}},
	}},
	{"device advice", func(s *virtualSite) string {
		s.open()
		s.apply("b.yaml", pausingRules("absent_for: 1m"), "b.sql", costlyTable)
		for range 4 {
			s.send(healthyFreezers)
			s.sendFor(2*time.Minute, "f,id=F1 celsius=-19")
		}
		s.send(fmt.Sprintln("f,id=F4 celsius=4", time.Now().AddDate(0, 0, -1).UnixNano()))
		s.send(strings.Repeat("f,id=F1 celsius=-19,code=\"10000000\"\n", 300))
		s.say(&wire.Heartbeat{Epoch: s.epoch, Sent: s.seq, Clocks: wire.Clocks{{Device: "F1", Ahead: int64(time.Hour)}}})
		s.greet(1, wire.Protocol+100)
		return healthyFreezers
	}, []remedy{
		{names{condition.QuerySuspended: "long", condition.ClockWrong: "shop",
			condition.DevicesPausing: "absent_for: 5m"}, func(s *virtualSite) string {
			s.apply("b.yaml", pausingRules("absent_for: 5m"), "b.sql",
				"CREATE STREAMING TABLE long AS SELECT time, length(code) AS n FROM STREAM f")
			s.say(&wire.Heartbeat{Epoch: s.epoch, Sent: s.seq})
			return healthyFreezers
		}},
		{names{condition.AgentRejected: "shop"}, func(s *virtualSite) string {
			s.connect(1)
			return healthyFreezers
		}},
		{names{condition.AlertsLate: "F4"}, func(s *virtualSite) string {
			s.skip(25 * time.Hour) // it is a report to be read
			return healthyFreezers
		}},
	}},
	{"settings advice", func(s *virtualSite) string {
		s.cfg.Tokens = []core.DeclaredToken{{Name: "grafana", Role: "read", Secret: "file:" + s.path("token")}}
		s.check(os.WriteFile(s.path("token"), bytes.Repeat([]byte("s3"), 20), 0o600))
		s.db.tables = []string{"latset"}
		s.open()
		s.check(os.Remove(s.path("token")))
		s.apply("b.sql", "CREATE STREAMING TABLE copy OPTIONS (kafka_topic 'copy') AS SELECT time, id FROM STREAM f")
		return healthyFreezers
	}, []remedy{{names{condition.TokenDisabled: "grafana", condition.SinkTableUnknown: "latset",
		condition.SinkAdvice: "kafka sink is not configured"}, func(s *virtualSite) string {
		s.stop()
		s.check(os.WriteFile(s.path("token"), bytes.Repeat([]byte("s4"), 20), 0o600))
		s.db.tables = []string{"latest", "copy"}
		s.db.name = "kafka"
		s.start()
		return healthyFreezers
	}}}},
}

const costlyTable = "CREATE STREAMING TABLE long AS " +
	"SELECT time, size(sequence(1, try_cast(code AS BIGINT))) AS n FROM STREAM f;"

func pausingRules(absent string) string {
	return "groups: [{name: h, rules: [{alert: Silent, from: f, by: [id], " + absent + "}, " +
		"{alert: Thawed, from: f, by: [id], expr: celsius > 0}]}]"
}

// causedElsewhere names, as file and function, the tests that cause a code which needs a socket, several nodes or
// another program, follow its remedy and see it end.
var causedElsewhere = map[condition.Code][2]string{
	condition.AgentBehind:        {"core/monitor/health/watermarks_test.go", "TestStreamHeldBackNamesTheAgent"},
	condition.AgentBlocked:       {"edge/conditions_test.go", "TestAContestedClientIDIsAConditionUntilItIsResolved"},
	condition.AlertStatesDropped: {"sinks/mqtt/remind_test.go", "TestDropped"},
	condition.AlertTooLarge:      {"cmd/signalbox/e2e/commands_test.go", "TestCommandAndAlertTopics"},
	condition.CommandUnsent:      {"cmd/signalbox/e2e/commands_test.go", "TestCommandAndAlertTopics"},
	condition.CommandOvertaken:   {"sinks/mqtt/shared_test.go", "TestTablesSayWhetherTheyControlTheSameThing"},
	condition.RetractionUnsent:   {"sinks/endpoint/retractions_test.go", "TestARetractedPointIsReported"},
	condition.PublishDenied:      {"internal/mqttclient/publisher_test.go", "TestADeniedPublishIsReportedUntilItIsAllowed"},
	condition.PublishUnconfirmed: {"internal/mqttclient/publisher_test.go", "TestADeniedPublishIsReportedUntilItIsAllowed"},
	condition.TemplateFailing:    {"core/templates_test.go", "TestARunawayTemplateIsReportedUntilItIsCorrected"},
	condition.ArchiveDoubled:     {"core/backup/archive/check_test.go", "TestARestoreIsReported"},
	condition.CertificateRenewal: {"core/cluster/nodecert/nodecert_test.go", "TestANodeRenewsItsCertificate"},
	condition.HistoryForecast:    {"core/forecast_test.go", "TestStatusForecastsTheDaysThatFit"},
	condition.HistoryIncomplete:  {"core/history/coverage_test.go", "TestDamageIsNeverSilentAndIsRepaired"},
	condition.ImportUnfinished:   {"cmd/signalbox/import_test.go", "TestImportOfAYearIsResumed"},
	condition.InputEvicted:       {"core/monitor/rulecheck/rejections_test.go", "TestATotalWithoutEvictedRowsIsWrong"},
	condition.Membership:         {"core/members_test.go", "TestTwoNodesOnCopiesOfOneFolder"},
	condition.MQTTFlood:          {"sinks/mqtt/jobrows_test.go", "TestOnlyABurstOfJobRowsIsReported"},
	condition.PayloadsDropped:    {"core/endpoints_test.go", "TestPayloadsOfSeveralDevicesOnOneURL"},
	condition.Project:            {"cmd/signalbox/up/faults_test.go", "TestAFaultEndsWithAnEditOfItsColumn"},
	condition.RowsLeftBehind:     {"core/deliver/leftover/leftover_test.go", "TestALostEditIsReportedUntilItIsDealtWith"},
	condition.ScopeAmbiguous:     {"engine/ddl/scope/engine_test.go", "TestARegionIsToldTheFormThatWorks"},
	condition.SettingPending:     {"core/limits_test.go", "TestLimitsChangeOnceAllVotersAgree"},
	condition.SinkGap:            {"core/sinkgaps_test.go", "TestEveryNodeReportsASinkThatTheLeaderLacks"},
	condition.SourceFailing:      {"core/sources_test.go", "TestAFailingSourceAlertsAfterFiveMinutesDespiteRestarts"},
	condition.SourceUnusable:     {"core/sources_test.go", "TestPollsSurviveAFailover"},
	condition.TableNotLoaded:     {"core/sources_test.go", "TestBadPollsChangeNothing"},
	condition.SourceAdvice:       {"core/sourceedits_test.go", "TestAdviceAboutASourceEndsWithItsRemedy"},
	condition.TableOutdated:      {"simulator/backfilltest/autoupgrade_test.go", "TestAnUpgradeThatLosesStateNeedsAPerson"},
	condition.TableUnexpiring:    {"core/monitor/conditions/tables_test.go", "TestTableNoticesEndWithTheOption"},
	condition.TimeZone:           {"cmd/corecmd/timezone_test.go", "TestAnUnknownTimeZoneIsReportedUntilItIsCorrected"},
}

func TestEveryCodeHasATestOfItsRemedy(t *testing.T) {
	covered := names{}
	for _, x := range incidents {
		for _, r := range x.remedies {
			maps.Copy(covered, r.ends)
		}
	}
	for code, test := range causedElsewhere {
		covered[code] = test[1]
		source, err := os.ReadFile(filepath.Join("..", test[0]))
		if err != nil || !bytes.Contains(source, []byte("func "+test[1]+"(")) {
			t.Errorf("%s: %s lacks %s: %v", code, test[0], test[1], err)
		}
	}
	for _, code := range condition.Codes() {
		if covered[code] == "" {
			t.Errorf("no test causes %s and follows its remedy: add an incident", code)
		}
	}
}

func TestEveryConditionIsReported(t *testing.T) {
	for _, x := range sample.Of(t, incidents) {
		t.Run(x.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newVirtualSite(t)
				s.sendFor(4*time.Minute, x.cause(s))
				for _, r := range x.remedies {
					for code, name := range r.ends {
						s.isReported(code, name)
					}
				}
				for _, r := range x.remedies {
					s.endsWith(r)
				}
			})
		})
	}
}

// endsWith follows a remedy. The alert about a loss or an event ends an hour later, and any other one at once.
func (s *virtualSite) endsWith(r remedy) {
	s.t.Helper()
	if left := s.remaining(r.ends); len(left) != len(r.ends) {
		s.t.Errorf("only %v of %v are left before their remedy", left, r.ends)
	}
	traffic := r.follow(s)
	lasts := func(code condition.Code) bool {
		return code.Class() == condition.Lost || code.Class() != condition.Advice && code.Info().Kind == condition.Event
	}
	s.sendFor(4*time.Minute, traffic)
	if slices.ContainsFunc(s.remaining(r.ends), lasts) {
		s.skip(condition.AlertFor)
		s.sendFor(4*time.Minute, traffic)
	}
	if left := s.remaining(r.ends); left != nil {
		s.t.Errorf("%v outlast their remedy: %v", left, s.conditions())
	}
}

// remaining returns the codes whose alert fires, and the advice that is listed.
func (s *virtualSite) remaining(codes names) (left []condition.Code) {
	for code := range codes {
		if s.firing()[code] != "" || code.Class() == condition.Advice && s.listed(code) != "" {
			left = append(left, code)
		}
	}
	return left
}

// listed returns the messages that the status has for a code.
func (s *virtualSite) listed(code condition.Code) (messages string) {
	for _, c := range s.conditions() {
		if c.Code == string(code) {
			messages += c.Message
		}
	}
	return messages
}

func (s *virtualSite) isReported(code condition.Code, name string) {
	s.t.Helper()
	if code.Class() == condition.Advice {
		if !strings.Contains(s.listed(code), name) || s.firing()[code] != "" {
			s.t.Errorf("no advice %s about %s in %v", code, name, s.conditions())
		}
		return
	}
	log, err := os.ReadFile(s.log)
	s.check(err)
	listed := func(c api.Condition) bool { return c.Code == string(code) && c.Subject != "" && c.Since != "" }
	gauge := regexp.MustCompile(fmt.Sprintf(`signalbox_core_conditions{class="%s",code="%s"} [1-9]`, code.Class(), code))
	alert := s.firing()[code]
	found := map[string]bool{
		"status":      slices.ContainsFunc(s.conditions(), listed),
		"metrics":     gauge.MatchString(s.ask("GET", "/metrics", "")),
		"log":         bytes.Contains(log, []byte(`"level":"WARN","msg":"condition started","code":"`+code)),
		"$conditions": strings.Contains(s.query("SELECT code FROM `$conditions` WHERE notify"), string(code)),
		"alert":       strings.HasPrefix(alert, code.Class().Alert()) && strings.Contains(alert, name),
		"link":        strings.Contains(alert, "7400/troubleshooting#"+string(code)),
	}
	if maps.DeleteFunc(found, func(_ string, ok bool) bool { return ok }); len(found) > 0 {
		s.t.Errorf("%s is missing in %v; alert: %s; status: %v", code, slices.Sorted(maps.Keys(found)), alert, s.conditions())
	}
}
