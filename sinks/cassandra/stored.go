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

	"github.com/gocql/gocql"
)

// stored is one version of a table as Cassandra has it.
type stored struct {
	name       string
	columns    map[string]existing
	comment    string
	ttl        int64 // seconds
	compaction map[string]string
}

// versions reads NAME, NAME__v2 and so on, as far as they exist.
func (s *Sink) versions(ctx context.Context, l *layout) (all []stored, err error) {
	const options = `SELECT comment, default_time_to_live, compaction FROM system_schema.tables
		WHERE keyspace_name = ? AND table_name = ?`
	for {
		v := stored{name: l.version(len(all) + 1).name}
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
func (v stored) keyColumns(kind string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(v.columns)) {
		if v.columns[name].kind == kind {
			names = append(names, quote(name))
		}
	}
	return names
}

// The comment of a table with buckets ends in a record of their size, and of the TTL that Signalbox has set.
var recordSyntax = regexp.MustCompile(`; bucket=(\S+) ttl=(\d+)$`)

func record(bucket time.Duration, ttl int64) string {
	return fmt.Sprintf("; bucket=%s ttl=%d", bucket, ttl)
}

// recorded returns 0 and -1 for a table without a record.
func (v stored) recorded() (bucket time.Duration, ttl int64) {
	m := recordSyntax.FindStringSubmatch(v.comment)
	if m == nil {
		return 0, -1
	}
	bucket, _ = time.ParseDuration(m[1])
	ttl, _ = strconv.ParseInt(m[2], 10, 64)
	return max(0, bucket.Truncate(time.Microsecond)), ttl
}

// reconcile makes the options of a table follow the settings. What it may not change becomes a notice: rows can be
// written regardless.
func (s *Sink) reconcile(ctx context.Context, l *layout, v stored) {
	_, ownTTL := v.recorded()
	l.unlimited = !l.expires && v.ttl == ownTTL
	if !l.expires || !l.ages && l.retention != 0 { // the latter may be an older table that has only row TTLs
		return
	}
	bucket, ttl := l.bucketSize(s.opt.SchemaOptions), s.opt.defaultTTL()
	alter := "ALTER TABLE " + quote(s.opt.keyspace()) + "." + quote(v.name) + " WITH "
	var notices, options []string
	if l.ages && bucket != s.opt.Bucket {
		notices = append(notices, fmt.Sprintf("It keeps its bucket of %s; cassandra.bucket applies to new tables.", bucket))
	}
	setTTL := fmt.Sprint("default_time_to_live = ", ttl)
	shortens := ttl != 0 && (v.ttl == 0 || ttl < v.ttl)
	switch {
	case shortens && v.ttl != ownTTL: // its owner may have raised it
		notices = append(notices, "It keeps rows longer than cassandra.ttl. Raise that setting, or run: "+alter+setTTL+";")
	case v.ttl != ttl:
		options = append(v.compactionFor(l, s.opt.SchemaOptions), setTTL)
	default:
		options = v.compactionFor(l, s.opt.SchemaOptions)
	}
	if comment := recordSyntax.ReplaceAllString(v.comment, "") + record(bucket, ttl); comment != v.comment {
		options = append(options, "comment = "+literal(comment))
	}
	if statement := alter + strings.Join(options, " AND "); len(options) > 0 && s.alter(ctx, statement) != nil {
		notices = append(notices, "To apply and record its ttl and bucket settings, run: "+statement+";")
	}
	s.notices.Delete(v.name)
	if len(notices) > 0 {
		s.notices.Store(v.name, "Cassandra table "+v.name+": "+strings.Join(notices, " "))
	}
}

// compactionFor returns the option that fits the compaction window to the retention. Another strategy stays.
func (v stored) compactionFor(l *layout, o SchemaOptions) []string {
	retention := cmp.Or(l.retention, o.TTL)
	if retention <= 0 || !strings.HasSuffix(v.compaction["class"], "TimeWindowCompactionStrategy") {
		return nil
	}
	size, unit := compactionWindow(retention)
	want := maps.Clone(v.compaction)
	want["compaction_window_size"] = fmt.Sprint(size)
	want["compaction_window_unit"] = unit
	if maps.Equal(want, v.compaction) {
		return nil
	}
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(want)) {
		pairs = append(pairs, literal(name)+": "+literal(want[name]))
	}
	return []string{"compaction = {" + strings.Join(pairs, ", ") + "}"}
}

// Notices implements sinks.Noticer.
func (s *Sink) Notices() (notices []string) {
	for _, text := range s.notices.Range {
		notices = append(notices, text.(string))
	}
	slices.Sort(notices)
	return notices
}
