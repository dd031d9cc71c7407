package cassandra

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/gocql/gocql"
	"golang.org/x/sync/errgroup"

	"signalbox/internal/lists"
	"signalbox/internal/panics"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// After a restore from a backup, Cassandra may still have rows that the log entries after the backup wrote: the lost
// log. If an import or a refresh rewrites the same readings under other row IDs, they would be stored twice. This file
// finds the old rows by device and time, and deletes them. See sinks.Restore.

// maxTimes is how many times one query asks for.
const maxTimes = 256

// rewrittenPartition describes the rows that an import or a refresh writes to one partition.
type rewrittenPartition struct {
	batch         *sinks.Batch // one of the batches that they come from
	to            *layout
	partition     []any
	deviceColumns []int             // ordinals of the device columns that are not in the partition key
	devices       map[int64][][]any // the values of those columns, by time in µs
	ids           map[[16]byte]bool
}

func newRewrittenPartition(b *sinks.Batch, to *layout, partition []any) *rewrittenPartition {
	p := &rewrittenPartition{batch: b, to: to, partition: partition, devices: map[int64][][]any{}, ids: map[[16]byte]bool{}}
	for _, name := range b.Table.Device {
		if c := b.Rows.Schema.Ordinal(name); !slices.Contains(to.entity, c) {
			p.deviceColumns = append(p.deviceColumns, c)
		}
	}
	return p
}

func (p *rewrittenPartition) add(b *sinks.Batch, i int) {
	var device []any
	for _, c := range p.deviceColumns {
		device = append(device, bind(b.Rows.Schema.Fields[c].Type, row.Cell(b.Rows, c, i)))
	}
	time := row.Cell(b.Rows, p.to.time, i).I
	p.devices[time] = append(p.devices[time], device)
	p.ids[b.IDs[i]] = true
}

// has reports whether one of the rewritten rows has this time (µs), and the stored values in p.deviceColumns.
func (p *rewrittenPartition) has(time int64, stored []any) bool {
	equal := func(value, cell any) bool {
		c := cell.(*rawCell)
		data, err := gocql.Marshal(c.info, value)
		return err == nil && c.data != nil && bytes.Equal(data, c.data)
	}
	return slices.ContainsFunc(p.devices[time], func(device []any) bool {
		return slices.EqualFunc(device, stored, equal)
	})
}

// replaceLost returns the statements that delete the rows from a lost log which the batches replace; see
// sinks.Batch.Replaces.
func (s *Sink) replaceLost(ctx context.Context, batches []sinks.Batch) (list []statement, err error) {
	partitions := map[string]*rewrittenPartition{}
	for i := range batches {
		b := &batches[i]
		if len(b.Replaces) == 0 {
			continue
		}
		l, err := s.ensureTable(ctx, &b.Table)
		if err != nil {
			return nil, err
		}

		for j := range b.IDs {
			if !l.hasBuckets || !row.NamesReading(b, j) {
				continue
			}
			k := l.keyOf(b, j, l.bucketSize(s.opt.SchemaOptions))
			name := fmt.Sprintf("%p %v %#v", l, b.Replaces, k.partition)
			if partitions[name] == nil {
				partitions[name] = newRewrittenPartition(b, l, k.partition)
			}
			partitions[name].add(b, j)
		}
	}

	var mu sync.Mutex
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(s.opt.Concurrency)
	for _, p := range partitions {
		reads.Go(func() (err error) {
			defer panics.From(ctx).Recover("a request to Cassandra", &err)
			found, err := s.findLost(ctx, p)
			mu.Lock()
			defer mu.Unlock()
			list = append(list, found...)
			return attributeToTable(p.batch.Table.Name, err)
		})
	}
	err = reads.Wait()

	var request gocql.RequestError
	if errors.As(err, &request) && request.Code() == gocql.ErrCodeUnauthorized {
		return list, nil // A sink without permission to read must still be able to write.
	}
	return list, err
}

// findLost returns the deletions for one partition. It reads only the rewritten times, because a partition may have the
// rows of all devices.
func (s *Sink) findLost(ctx context.Context, p *rewrittenPartition) (list []statement, err error) {
	l := p.to
	key := []string{quote(row.ID), quote(l.descending), quote(microPrefix + l.descending), quote(keysColumn)}
	index := quote(row.Index)
	written := writeTime(row.Index)
	var device []string
	for _, c := range p.deviceColumns {
		device = append(device, quote(l.names[c]))
	}

	remove := func(c cells) error {
		id := c[key[0]].data
		ms := c[key[1]].integer()
		us := c[key[2]].integer()
		altered := c[key[3]].data

		lost := p.batch.Lost(uint64(c[index].integer()), c[written].integer())
		hasOrdinaryKey := len(altered) == 0 && len(id) == 16
		if !lost || !hasOrdinaryKey {
			return nil
		}
		// A lost row stays if it is rewritten under the same ID, or if no new row has its device and time.
		if p.ids[[16]byte(id)] || !p.has(ms*1000+us, c.values(device)) {
			return nil
		}

		// The deletion has the row's own write time, so that a later write of the row wins.
		list = append(list, statement{cql: l.remove(s.opt.keyspace()), table: p.batch.Table.Name, to: l,
			what: fmt.Sprintf("table %s, row %x from before a restore", l.name, id),
			args: slices.Concat([]any{c[written].integer()}, p.partition, []any{ms, id})})
		return nil
	}

	query := fmt.Sprintf("SELECT * FROM %s WHERE %s = ? AND %s IN ?",
		quote(l.name), strings.Join(quotes(l.partition), " = ? AND "), quote(l.descending))
	selectors := slices.Concat(key, []string{index, written}, device)
	all := slices.Compact(lists.Map(slices.Sorted(maps.Keys(p.devices)), millis))
	for times := range slices.Chunk(all, maxTimes) {
		if err := s.scan(ctx, query, selectors, slices.Concat(p.partition, []any{times}), remove); err != nil {
			return nil, err
		}
	}
	return list, nil
}
