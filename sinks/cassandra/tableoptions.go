package cassandra

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/internal/condition"

	"github.com/gocql/gocql"
)

// existingTable is one version of a table as Cassandra has it.
type existingTable struct {
	name       string
	columns    map[string]existingColumn
	comment    string
	ttl        int64 // seconds
	compaction map[string]string
}

// versions reads the schemas of NAME, NAME__v2 and so on, up to the first one that does not exist.
func (s *Sink) versions(ctx context.Context, l *layout) (all []existingTable, err error) {
	const options = `SELECT comment, default_time_to_live, compaction FROM system_schema.tables
		WHERE keyspace_name = ? AND table_name = ?`
	for {
		v := existingTable{name: l.version(len(all) + 1).name}
		if v.columns, err = s.describe(ctx, v.name); err == nil && len(v.columns) == 0 {
			return all, nil
		}
		if err == nil {
			query := s.session.Query(options, s.opt.keyspace(), v.name).WithContext(ctx).Consistency(gocql.One)
			err = query.Scan(&v.comment, &v.ttl, &v.compaction)
		}
		if err != nil {
			return nil, fmt.Errorf("look at table %s: %w", v.name, err)
		}
		all = append(all, v)
	}
}

// keyColumns returns the quoted names of the partition key, or of the clustering columns.
func (v existingTable) keyColumns(kind string) (names []string) {
	byPosition := func(a, b string) int { return v.columns[a].position - v.columns[b].position }
	for _, name := range slices.SortedFunc(maps.Keys(v.columns), byPosition) {
		if v.columns[name].kind == kind {
			names = append(names, quote(name))
		}
	}
	return names
}

// The comment of a table whose rows expire ends in a record of its bucket size, and of the TTL and compaction window
// that Signalbox last asked for. If the table has another TTL or window, its owner has changed it. The window is left
// out if it follows from the TTL. It comes first, so that release 0.4.0 still finds the rest. The groups are the
// window, the bucket size and the TTL in seconds, as in:
//
//	; window=1 DAYS; bucket=24h0m0s ttl=7776000
var recordSyntax = regexp.MustCompile(`(?:; window=(\d+ \w+))?; bucket=(\S+) ttl=(\d+)$`)

// commentRecord returns the end of a table's comment, in recordSyntax.
func commentRecord(bucket time.Duration, window string, o SchemaOptions) string {
	text := fmt.Sprintf("; bucket=%s ttl=%d", bucket, o.defaultTTL())
	if window != "" && window != windowOfTTL(o.defaultTTL()) {
		return "; window=" + window + text
	}
	return text
}

// window returns the compaction window that fits the retention, such as "3 DAYS", or "" if rows never expire.
func (l *layout) window(o SchemaOptions) string { return windowText(l.compactionSpan(o)) }

func windowOfTTL(seconds int64) string { return windowText(time.Duration(seconds) * time.Second) }

func windowText(retention time.Duration) string {
	if retention <= 0 {
		return ""
	}
	size, unit := compactionWindow(retention)
	return fmt.Sprint(size, " ", unit)
}

// recorded returns the bucket size and the TTL (in seconds) from the table's comment, or 0 and -1 if it has no record.
func (v existingTable) recorded() (bucket time.Duration, ttl int64) {
	m := recordSyntax.FindStringSubmatch(v.comment)
	if m == nil {
		return 0, -1
	}
	bucket, _ = time.ParseDuration(m[2])
	ttl, _ = strconv.ParseInt(m[3], 10, 64)
	return max(0, bucket.Truncate(time.Microsecond)), ttl
}

// recordedWindow returns the compaction window that Signalbox last asked for, or "" if it is unknown.
func (v existingTable) recordedWindow() string {
	if m := recordSyntax.FindStringSubmatch(v.comment); m != nil && m[1] != "" {
		return m[1]
	}
	_, ttl := v.recorded()
	return windowOfTTL(ttl)
}

// reconcile alters the default TTL and the compaction window of an existing table to follow the settings. It changes
// only values that match the record in the table's comment, because the owner may have set any others. Each remaining
// difference becomes a notice instead of an error, since rows can be written regardless.
func (s *Sink) reconcile(ctx context.Context, l *layout, v existingTable) {
	// Signalbox owns a value if the table still has the recorded one. If the rows do not expire, each write overrides a
	// default TTL that it owns.
	_, ownTTL := v.recorded()
	l.withoutTTL = !l.expires && v.ttl == ownTTL
	if l.lasts {
		l.withoutTTL = v.ttl == ownTTL || v.ttl == s.opt.defaultTTL()
	}
	ownsWindow := v.window() != "" && v.window() == v.recordedWindow()
	// A table without buckets may have been created before its retention was declared. Its rows carry their own TTL.
	onlyRowTTLs := !l.hasBuckets && l.retention != 0 && !ownsWindow
	if !l.expires || onlyRowTTLs {
		return
	}

	bucket := l.bucketSize(s.opt.SchemaOptions)
	ttl := s.opt.defaultTTL()
	alter := "ALTER TABLE " + quote(s.opt.keyspace()) + "." + quote(v.name) + " WITH "
	var notices, options []string // options are what ALTER TABLE will set
	if l.hasBuckets && bucket != s.opt.Bucket {
		notices = append(notices, fmt.Sprintf("It keeps its bucket of %s; cassandra.bucket applies to new tables.", bucket))
	}

	// For each value that stays, kept has an explanation, and unapplied has the option that would change it.
	var kept, unapplied []string
	setTTL := fmt.Sprint("default_time_to_live = ", ttl)
	ownsTTL := v.ttl == ownTTL
	switch {
	case v.ttl == ttl:
	case ownsTTL:
		options = append(options, setTTL)
	default:
		kept = append(kept, describeTTL(v.ttl, ttl))
		unapplied = append(unapplied, setTTL)
	}

	window := v.window()
	want := l.window(s.opt.SchemaOptions)
	mayRefuse := l.fewWindows || (l.scylla && v.ttl != ttl)
	// Keep a window that fits the retention exactly, since this server has accepted it.
	if window != "" && window == windowText(l.retention) && !mayRefuse {
		want = window
	}

	// Without a declared retention the window is derived from the default TTL, so it stays if that TTL stays.
	followsKeptTTL := kept != nil && l.retention == 0
	switch {
	case want == "" || window == want:
	case window == "":
		notices = append(notices, "It keeps its compaction strategy, "+v.compaction["class"]+
			", instead of TimeWindowCompactionStrategy.")
	case ownsWindow && !followsKeptTTL:
		options = append(options, v.compactionWith(want))
	default:
		kept = append(kept, fmt.Sprintf("It keeps its compaction window of %s instead of %s.", window, want))
		unapplied = append(unapplied, v.compactionWith(want))
	}

	if kept != nil {
		notices = append(notices, kept...)
		notices = append(notices, "To follow the settings instead, run: "+alter+strings.Join(unapplied, " AND ")+";")
	}

	comment := recordSyntax.ReplaceAllString(v.comment, "") + commentRecord(bucket, want, s.opt.SchemaOptions)
	if comment != v.comment {
		options = append(options, "comment = "+literal(comment))
	}
	if statement := alter + strings.Join(options, " AND "); len(options) > 0 {
		switch err := s.alter(ctx, statement); {
		case l.widenAfter(err):
			s.reconcile(ctx, l, v) // once more, with larger windows
			return
		case err != nil:
			notices = append(notices, "To apply and record its ttl and bucket settings, run: "+statement+";")
		}
	}

	s.notices.Delete(v.name)
	if len(notices) > 0 {
		s.notices.Store(v.name, "Cassandra table "+v.name+": "+strings.Join(notices, " "))
	}
}

// describeTTL explains how the default TTL of a table differs from that of the settings. Both are in seconds, and 0
// means no TTL.
func describeTTL(has, configured int64) string {
	than := "shorter"
	text := (time.Duration(has) * time.Second).String()
	if has == 0 || (configured != 0 && has > configured) {
		than = "longer"
	}
	if has == 0 {
		text = "none"
	}
	return fmt.Sprintf("It keeps its default TTL (%s), which is %s than cassandra.ttl.", text, than)
}

// window returns the table's compaction window in the form of layout.window, or "" if the table has another strategy.
func (v existingTable) window() string {
	if !strings.HasSuffix(v.compaction["class"], "TimeWindowCompactionStrategy") {
		return ""
	}
	size := cmp.Or(v.compaction["compaction_window_size"], "1")
	return size + " " + cmp.Or(v.compaction["compaction_window_unit"], "DAYS")
}

// compactionWith returns the CQL option that changes the window, and keeps all other compaction settings.
func (v existingTable) compactionWith(window string) string {
	want := maps.Clone(v.compaction)
	want["compaction_window_size"], want["compaction_window_unit"], _ = strings.Cut(window, " ")
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(want)) {
		pairs = append(pairs, literal(name)+": "+literal(want[name]))
	}
	return "compaction = {" + strings.Join(pairs, ", ") + "}"
}

// Conditions implements condition.Source.
func (s *Sink) Conditions() []condition.Condition {
	var notices []string
	for _, text := range s.notices.Range {
		notices = append(notices, text.(string))
	}
	slices.Sort(notices)
	return condition.Each(condition.SinkAdvice, "", notices...)
}
