package alert

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"signalbox/engine/column"
	"signalbox/internal/feature"
)

var rewrite = flag.Bool("rewrite", false, "write the results into testdata/*.txt; read every changed line afterwards")

// scriptStart is second 0 of a scenario.
const (
	scriptStart = 20_000 * 86400 * second
	scriptDay   = "2024-10-04T"
)

// scene is one rule, one device and its agent on virtual time. It is the Environment of its Set.
type scene struct {
	t   *testing.T
	set *Set
	now int64
	out []Transition

	table    bool  // rows come from a table, which names no agent and no lane
	offline  bool  // the agent is not connected
	owing    bool  // it is connected, and has a backlog
	frontier int64 // up to which it has sent everything
	parkedAt int64
	suffix   string // of the name of the rule
	level    int
}

func (s *scene) Heard(int, string) int64 { return s.frontier }

func (s *scene) Frontier(int, string) int64 { return s.frontier }

func (s *scene) Vehicle(int, string) bool { return false }

func (s *scene) Present(int) bool { return !s.offline }

func (s *scene) Owes(_ int, _ string, before int64) bool { return s.owing && s.frontier < before }

func (s *scene) Fades(int) bool { return false }

func (s *scene) Windowed(int) bool { return false }

func (s *scene) Clocked(int) bool { return false }

func (s *scene) Reread(int, []byte) *column.Batch { return nil }

func (s *scene) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *scene) time(word string) int64 {
	n, err := strconv.ParseInt(word, 10, 64)
	s.must(err)
	return scriptStart + n*second
}

// declare replaces the rule. Whatever its text says, expr is n >= 60 and resolve is n < 50.
func (s *scene) declare(keys string) {
	rules, errs := ParseRules([]byte("groups: [{name: g, rules: [{alert: A"+s.suffix+", from: m, by: [k], "+
		"value: n, expr: n >= 60, "+keys+"}]}]"), "script")
	for _, err := range errs {
		s.must(err)
	}
	ended, err := s.set.Replace(rules, s.now)
	s.must(err)
	s.out = append(s.out, ended...)
}

// rows makes a batch of words such as 70, 70@12 for a reading of second 12, and - for one without a value.
func (s *scene) rows(words []string) *column.Batch {
	schema := schemaOf()
	schema.Fields[4].Type = column.Of(column.BigInt)
	b := column.NewBatch(schema, len(words))
	for _, word := range words {
		text, stamp, dated := strings.Cut(word, "@")
		at, value, cond, resolve := s.now, column.NullDatum, column.NullDatum, column.NullDatum
		if dated {
			at = s.time(stamp)
		}
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			value, cond = column.I64(n), column.Bool(n >= 60)
			resolve = onlyIf(s.set.Rules()[0].Resolve != "", column.Bool(n < 50))
		}
		b.AppendRow(column.Str("d"), column.I64(at), cond, resolve, value, column.NullDatum, column.NullDatum)
	}
	return b
}

func (s *scene) observe(words []string, backlog bool) {
	rows, agent := s.rows(words), func(int) string { return "bus" }
	how := Observation{Tick: s.now, MaxAge: 60 * second, Future: 300 * second, NoDataAfter: 3600 * second,
		Replayed: backlog, Fingerprint: func(i int) uint32 { return uint32(rows.Cols[4].I64[i]) }}
	if backlog {
		how.Delayed = agent
		s.frontier = max(s.frontier, rows.Cols[1].I64[rows.Len-1])
	}
	if !s.table {
		how.Agent = agent
		how.Overtakes = func(string) bool { return s.owing }
	}
	s.out = append(s.out, s.set.Observe(0, rows, how)...)
}

func (s *scene) do(verb string, args []string) {
	var changed []Transition
	var err error
	device := map[string]string{"k": "d"}
	switch verb {
	case "tick":
	case "read", "backlog":
		s.observe(args, verb == "backlog")
	case "down":
		s.offline = true
	case "up":
		s.offline, s.owing = false, true
	case "done":
		s.offline, s.owing = false, false
	case "park":
		s.offline, s.parkedAt = true, s.now
		s.set.Park("bus")
	case "unpark":
		s.offline = false
		s.set.Unpark("bus", s.parkedAt, s.now)
	case "restart":
		s.offline = false
		s.set.Relaunched("bus", s.frontier, s.now)
	case "rename":
		s.suffix += "2"
		fallthrough
	case "edit":
		s.declare(strings.Join(args, " "))
	case "close":
		_, changed, err = s.set.Act(Action{Do: DoClose, By: "operator", Match: []string{"k=d"}}, s.now)
	case "expire":
		changed = s.set.Deleted(0, s.rows([]string{"-"}), s.now, s.now-600*second)
	case "retire":
		changed, _ = s.set.Forget(0, device, s.now, "retired")
	case "upgrade":
		s.level = feature.NewestLevel
		s.set.Attach(s, feature.At(s.level))
		changed = s.set.BeginReplays()
	case "erase":
		changed = s.set.Erase(0, device, s.now)
	default:
		s.t.Fatalf("unknown event %q", verb)
	}
	s.must(err)
	s.out = append(s.out, changed...)
}

// finishEntry does what the engine does after the rows of an entry.
func (s *scene) finishEntry() {
	clock := s.now - 10*second
	caughtUp := !s.offline && !s.owing
	if caughtUp {
		s.frontier, clock = s.now, s.now
	}
	s.out = append(s.out, s.set.CatchUp(0, s.now, 3600*second, func(string) bool { return caughtUp })...)
	s.out = append(s.out, s.set.Advance(clock)...)
}

// step runs an entry for each second up to that of an event. The Set is then restored from its snapshot.
func (s *scene) step(at, verb string, args []string) {
	for until := s.time(at); ; s.now += second {
		s.now = min(s.now, until)
		s.set.Oldest = s.now - 60*second
		if s.now == until {
			break
		}
		s.finishEntry()
	}
	s.do(verb, args)
	s.finishEntry()
	var err error
	s.set, err = DecodeSet(s.set.Encode(nil), Options{})
	s.must(err)
	s.set.Attach(s, feature.At(s.level))
}

// result describes the transitions since the last event, the open episodes if asked for, and the phase.
func (s *scene) result() string {
	var list []string
	for _, t := range s.out {
		list = append(list, describeTransition(&t))
	}
	s.out = nil
	phase := "idle"
	if keys := s.set.rules[0].keys; len(keys) > 0 && keys[0].journal.unsettled() {
		phase = "waiting"
	}
	return fmt.Sprintf("| %-7s | %s", phase, strings.Join(list, "; "))
}

func describeTransition(t *Transition) string {
	at := func(us int64) int64 { return (us - scriptStart) / second }
	text, x := fmt.Sprint(t.To, " ", at(t.At)), t.Incident
	if t.Historical {
		text = "past " + text
	}
	if x.Replaces != 0 && !x.Over {
		return fmt.Sprint("withdrawn ", at(x.Replaces))
	}
	if x.Late && t.To != Pending && t.To != Inactive {
		text += " late"
	}
	if x.Over {
		text += fmt.Sprint(" [started ", at(x.Start))
		if x.Fired != 0 {
			text += fmt.Sprint(", fired ", at(x.Fired))
		}
		if x.Known {
			text += fmt.Sprint(", ", x.Min, " to ", x.Max)
		}
		if x.Replaces != 0 {
			text += fmt.Sprint(", replaces ", at(x.Replaces))
		}
		text += "]"
	}
	for _, l := range t.Annotations {
		if l.Name == AgeAnnotation {
			text += " aged " + l.Value
		}
	}
	if t.Reason != "" {
		text += " (" + strings.Replace(t.Reason, scriptDay, "", 1) + ")"
	}
	return text
}

// openEpisodes describes the rows of alerts_episodes that are in memory.
func (s *scene) openEpisodes() (text string) {
	s.set.withView(func(c *ReadView) {
		rows := c.OpenEpisodes(s.now)
		for i := range rows.Len {
			row := rows.Row(i)
			text += fmt.Sprintf("%s since %d; ", row[3].S, (row[4].I-scriptStart)/second)
		}
	})
	return strings.TrimSuffix(text, "; ")
}

// run runs one line of a script, and returns it with its result.
func (s *scene) run(line string) string {
	event, _, _ := strings.Cut(line, "|")
	words := strings.Fields(event)
	switch {
	case len(words) == 0 || words[0] == "#":
		return line
	case words[0] == "rule" || words[0] == "table" || words[0] == "old":
		*s = scene{t: s.t, set: newSet(s.t), now: scriptStart, frontier: scriptStart, table: words[0] == "table"}
		s.level = feature.NewestLevel
		if words[0] == "old" {
			s.level = feature.AlertReplays.Level() - 1
		}
		s.set.Attach(s, feature.At(s.level))
		s.set.Watch("bus", s.now)
		s.declare(strings.Join(words[1:], " "))
		return line
	case words[0] == "episodes":
		return strings.TrimSpace(fmt.Sprintf("%-28s | %s", "episodes", s.openEpisodes()))
	}
	s.step(words[0], words[1], words[2:])
	return strings.TrimSpace(fmt.Sprintf("%-28s %s", strings.Join(words, " "), s.result()))
}

// A scenario begins with "rule KEYS", or "table KEYS" for a rule on rows without an agent. Each further line is
// "SECOND EVENT | phase afterwards | transitions since the line before". DESIGN.md lists the events.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts: ", err)
	}
	for _, file := range files {
		s := &scene{t: t}
		script, err := os.ReadFile(file)
		s.must(err)
		lines := strings.Split(string(script), "\n")
		for i, want := range lines {
			if lines[i] = s.run(want); lines[i] != want && !*rewrite {
				t.Errorf("%s:%d:\n got %s\nwant %s", file, i+1, lines[i], want)
			}
		}
		if *rewrite {
			s.must(os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o644))
		}
	}
}
