package cassandra

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/gocql/gocql"
	"golang.org/x/sync/errgroup"

	"signalbox/sinks"
	"signalbox/sinks/row"
)

// rewritten are the rows that an import or a refresh writes to one partition.
type rewritten struct {
	batch     *sinks.Batch // one of theirs
	to        *layout
	partition []any
	times     map[int64]bool // µs
	ids       map[[16]byte]bool
}

// replaceLost returns the deletions of what the batches replace; see sinks.Batch.Replaces.
func (s *Sink) replaceLost(ctx context.Context, batches []sinks.Batch) (list []statement, err error) {
	partitions := map[string]*rewritten{}
	for i := range batches {
		b := &batches[i]
		if len(b.Replaces) == 0 {
			continue
		}
		l, err := s.follow(ctx, &b.Table)
		if err != nil {
			return nil, err
		}
		inPartition := func(name string) bool { return slices.Contains(l.entity, b.Rows.Schema.Ordinal(name)) }
		if !l.ages || slices.ContainsFunc(b.Table.Device, func(name string) bool { return !inPartition(name) }) {
			continue
		}
		for j, id := range b.IDs {
			k := l.keyOf(b, j, l.bucketSize(s.opt.SchemaOptions))
			if row.Deleted(b, j) || k.altered != nil {
				continue
			}
			name := fmt.Sprintf("%s %v %#v", l.name, b.Replaces, k.partition)
			if partitions[name] == nil {
				partitions[name] = &rewritten{b, l, k.partition, map[int64]bool{}, map[[16]byte]bool{}}
			}
			partitions[name].times[row.Cell(b.Rows, l.time, j).I] = true
			partitions[name].ids[id] = true
		}
	}
	var mu sync.Mutex
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(s.opt.Concurrency)
	for _, p := range partitions {
		reads.Go(func() error {
			found, err := s.findLost(ctx, p)
			for attempt := 1; attempt < idleRounds && isTransient(err); attempt++ {
				found, err = s.findLost(ctx, p)
			}
			mu.Lock()
			defer mu.Unlock()
			list = append(list, found...)
			return blame(p.batch.Table.Name, err)
		})
	}
	err = reads.Wait()
	var request gocql.RequestError
	if errors.As(err, &request) && request.Code() == gocql.ErrCodeUnauthorized {
		return list, nil // a sink that may not read still writes
	}
	return list, err
}

func (s *Sink) findLost(ctx context.Context, p *rewritten) (list []statement, err error) {
	l, times := p.to, slices.Collect(maps.Keys(p.times))
	cql := "SELECT " + quoteAll([]string{row.ID, l.descending, microPrefix + l.descending, keysColumn, row.Index}) +
		", " + writeTime(row.Index) + " FROM " + quote(l.name) + l.inRange()
	args := slices.Concat(p.partition, []any{millis(slices.Min(times)), millis(slices.Max(times))})
	rows := s.session.Query(cql, args...).WithContext(ctx).Consistency(gocql.LocalOne).Iter()
	var id []byte
	var ms, us, index, written int64
	var altered string
	for rows.Scan(&id, &ms, &us, &altered, &index, &written) {
		lost := slices.ContainsFunc(p.batch.Replaces, func(r sinks.Restore) bool {
			return r.Lost(uint64(index), written)
		})
		if !lost || altered != "" || len(id) != 16 || !p.times[ms*1000+us] || p.ids[[16]byte(id)] {
			continue
		}
		list = append(list, statement{cql: l.remove(s.opt.keyspace()), table: p.batch.Table.Name, to: l,
			what: fmt.Sprintf("table %s, row %x from before a restore", l.name, id),
			args: slices.Concat([]any{written}, p.partition, []any{ms, slices.Clone(id)})}) // a later write of it wins
	}
	return list, rows.Close()
}
