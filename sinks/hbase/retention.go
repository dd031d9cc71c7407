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

// declaredAttribute of a column family is the retention that was last declared for it, in seconds. The TTL is set only
// when that changes, so one that an operator has chosen stays.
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

// ttl is the attribute TTL for a declared retention; 0 = none is declared.
func (s *Sink) ttl(retention time.Duration) string {
	const forever = math.MaxInt32
	seconds := int64(max(0, cmp.Or(retention, s.opt.TTL)) / time.Second)
	return fmt.Sprint(min(cmp.Or(seconds, forever), forever))
}

func declaredText(retention time.Duration) string { return fmt.Sprint(int64(retention / time.Second)) }

// setRetention changes the TTL of our family. The gateway replaces a family as a whole, so it gets all attributes back.
func (s *Sink) setRetention(ctx context.Context, table string, retention time.Duration) error {
	var have struct{ ColumnSchema []map[string]any }
	path := s.path(table) + "/schema"
	err := s.ask(ctx, http.MethodGet, path, nil, &have)
	for _, f := range have.ColumnSchema {
		if f["name"] == family {
			f["TTL"], f[declaredAttribute] = s.ttl(retention), declaredText(retention)
			err = s.ask(ctx, http.MethodPost, path, map[string]any{"ColumnSchema": []any{f}}, nil)
		}
	}
	if err != nil {
		return fmt.Errorf("set the TTL of table %s: %w", table, err)
	}
	return nil
}
