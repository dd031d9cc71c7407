package hbase

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"time"

	"signalbox/sinks"
)

// declaredAttribute is the attribute of the column family that records the last declared retention, in seconds. The
// sink sets the TTL only when the declaration changes, so a TTL that an operator has chosen stays.
const declaredAttribute = "SIGNALBOX_RETENTION"

// unlimited is the retention of a table whose rows do not expire.
const unlimited = -time.Second

// Retention implements sinks.Retainer.
func (s *Sink) Retention(t sinks.Table) time.Duration {
	if !layoutOf(&t).expires {
		return 0
	}
	return max(0, cmp.Or(t.Retention, s.opt.TTL))
}

// ttl returns the value of the TTL attribute for a declared retention. A retention of 0 selects Options.TTL.
func (s *Sink) ttl(retention time.Duration) string {
	const forever = math.MaxInt32
	seconds := int64(max(0, cmp.Or(retention, s.opt.TTL)) / time.Second)
	return fmt.Sprint(min(cmp.Or(seconds, forever), forever))
}

// hasOperatorsTTL reports whether a family without a declared retention has another TTL than the default.
func (s *Sink) hasOperatorsTTL(f columnFamily) bool {
	return cmp.Or(f.Declared, "0") == "0" && f.TTL != s.ttl(0)
}

// declaredText returns the value of declaredAttribute for a retention.
func declaredText(retention time.Duration) string { return fmt.Sprint(int64(retention / time.Second)) }

// setRetention changes the TTL of the sink's column family. The gateway replaces a family as a whole, so all other
// attributes are read first and sent back.
func (s *Sink) setRetention(ctx context.Context, table string, retention time.Duration) error {
	var have struct{ ColumnSchema []map[string]any }
	path := s.path(table) + "/schema"
	err := s.request(ctx, http.MethodGet, path, nil, &have)
	for _, f := range have.ColumnSchema {
		if f["name"] == family {
			f["TTL"], f[declaredAttribute] = s.ttl(retention), declaredText(retention)
			err = s.request(ctx, http.MethodPost, path, map[string]any{"ColumnSchema": []any{f}}, nil)
		}
	}
	if err != nil {
		return fmt.Errorf("set the TTL of table %s: %w", table, err)
	}
	return nil
}
