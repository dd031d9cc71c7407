package cassandra

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gocql/gocql"
	"golang.org/x/sync/errgroup"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/panics"
	"signalbox/sinks/row"
)

// This file finds the partitions that a purge has to visit. There are two ways: to list the partitions of the whole
// table by token, or to address them, which means to compute their keys from the device and a bucket number. Bucket
// number n starts at n times the bucket size after 1970.
//
// Listing reads the expired rows of all devices, so a purge addresses the partitions of its device directly where it
// can. Nothing records which buckets exist, since a row may have any event time.

const (
	// recentBuckets is how many buckets before the time of the purge are addressed first.
	recentBuckets = 400

	// If the other buckets cannot be listed, the purge addresses all buckets between these times, provided that at most
	// maxBuckets of them lie after 1970. The range covers whatever a 32-bit clock shows, signed or not, and the epochs
	// of NTP and of spreadsheets.
	firstEventTime = int64(-2_209_248_000) * 1_000_000 // 1899-12-29
	lastEventTime  = int64(1<<32) * 1_000_000
	maxBuckets     = 1 << 21

	bucketsPerQuery = 20 // guardrails commonly allow that many partitions in one query
	bucketQueries   = 8  // how many such queries run at a time
)

// PurgeMayMiss implements sinks.LimitedPurger.
func (s *Sink) PurgeMayMiss() string {
	return "older rows dated before 1900 or after 2105, if their table has many expired rows"
}

// bindKey converts a device's key to the value that a key column of its CQL type holds. It returns nil if that value is
// not certain.
func bindKey(k keyValue) any {
	number, err := strconv.ParseFloat(k.text, 64)
	switch {
	case k.typ == "text" && k.text != "":
		return k.text
	case k.typ == "boolean" && (k.text == "true" || k.text == "false"):
		return k.text == "true"
	case k.typ == "bigint":
		text := engine.Selector{Key: map[string]string{"": k.text}}.TextAs("", column.BigInt)
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && k.equals(strconv.FormatInt(n, 10)) {
			return n
		}
	case k.typ == "double" && err == nil && k.equals(strconv.FormatFloat(number, 'g', -1, 64)):
		return number
	}
	return nil
}

// standsForNull reports whether a primary key may hold this value in place of NULL.
func (k keyValue) standsForNull() bool {
	if k.typ == "text" {
		return k.text == "" || k.text == "\x00"
	}
	return k.text == "false" || row.SameNumber(k.text, "0") || bindKey(k) == nil
}

// address returns the partition key of the device, and the index of the bucket in that key, or -1 if the table has no
// buckets. It reports false unless the device and a bucket are enough to identify a partition.
func (t *tablePurge) address() (key []any, bucket int, ok bool) {
	bucket = slices.Index(t.partition, quote(bucketColumn))
	for i, name := range t.partition {
		key = append(key, bindKey(t.inPartition[asText(name)]))
		if key[i] == nil && i != bucket {
			return nil, -1, false
		}
	}
	return key, bucket, true
}

// purgeProgress is how far a purge of one table has come.
type purgeProgress struct {
	begun    bool  // the recent buckets are done
	unlisted bool  // listing the partitions has failed, so every bucket is addressed instead
	token    int64 // the partitions before this token are done
	bucket   int64 // the buckets before this number are done
}

// run purges the table, starting at the given progress and updating it.
func (t *tablePurge) run(ctx context.Context, at *purgeProgress) error {
	key, bucket, direct := t.address()
	if direct && bucket < 0 {
		return t.purgePartition(ctx, key)
	}

	// Begin with the recent buckets, which need no listing.
	recorded, _ := t.recorded()
	size := cmp.Or(recorded, t.sink.opt.Bucket).Microseconds()
	if !at.begun {
		newest := cmp.Or(t.Before, time.Now().UnixMicro())/size + 1
		if direct {
			if err := t.purgeBuckets(ctx, key, bucket, size, newest-recentBuckets, newest); err != nil {
				return err
			}
		}
		*at = purgeProgress{begun: true, token: math.MinInt64}
	}

	read := func(from, to int64) error { return t.purgeTokens(ctx, from, to, &at.token) }
	// If the buckets cannot be addressed, or there are too many, scan the whole table in ranges of tokens.
	if !direct || lastEventTime/size > maxBuckets {
		return sweep(&at.token, math.MaxInt64, read, func(token int64) error {
			return t.sweepRows(ctx, " WHERE "+t.token+" = ?", []any{token}, " ALLOW FILTERING")
		})
	}

	// Otherwise try to list the partitions, and address every possible bucket if the server cannot do that.
	if !at.unlisted {
		if err := read(at.token, math.MaxInt64); !isReadTooLarge(err) {
			return err
		}
		at.unlisted = true
		at.bucket = firstEventTime/size - 1
	}

	const step = 4 * bucketQueries * bucketsPerQuery
	for ; at.bucket <= lastEventTime/size; at.bucket += step {
		if err := t.purgeBuckets(ctx, key, bucket, size, at.bucket, at.bucket+step-1); err != nil {
			return err
		}
	}
	return nil
}

// purgeBuckets purges the device's partitions in an inclusive range of bucket numbers. It first asks which of them
// exist, so that it leaves no tombstones in empty ones. The argument bucket is the index of the bucket in key, and size
// is its length in µs.
func (t *tablePurge) purgeBuckets(ctx context.Context, key []any, bucket int, size, first, last int64) error {
	with := func(value any) []any { return slices.Replace(slices.Clone(key), bucket, bucket+1, value) }
	where := strings.Replace(whereEqual(t.partition), quote(bucketColumn)+" = ?", quote(bucketColumn)+" IN ?", 1)

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(bucketQueries)
	read := func(from, to int64) error {
		var starts []int64
		for n := from; n <= to; n++ {
			starts = append(starts, millis(n*size))
		}
		return t.sink.scan(ctx, "SELECT DISTINCT *"+t.from+where, t.partition, with(starts), func(c cells) error {
			return t.purgePartition(ctx, c.values(t.partition))
		})
	}
	// A single bucket that is too much to list probably has many expired rows. It is purged without asking.
	expired := func(n int64) error { return t.purgePartition(ctx, with(millis(n*size))) }

	for n := first; n <= last; n += bucketsPerQuery {
		group.Go(func() (err error) {
			defer panics.From(ctx).Recover("a request to Cassandra", &err)
			return sweep(new(n), min(n+bucketsPerQuery-1, last), read, expired)
		})
	}
	return group.Wait()
}

// purgeTokens purges the partitions in an inclusive range of tokens, and stores its progress in reached. Token ranges
// need the default partitioner. With another partitioner, a scan that fails starts over.
func (t *tablePurge) purgeTokens(ctx context.Context, from, to int64, reached *int64) error {
	where := ""
	args := []any(nil)
	if from != math.MinInt64 || to != math.MaxInt64 {
		where = " WHERE " + t.token + " >= ? AND " + t.token + " <= ?"
		args = []any{from, to}
	}

	// If the partition key names the device, list only the partitions. Otherwise read every row.
	query := "SELECT *"
	selectors := t.selectors
	if len(t.inPartition) > 0 {
		query = "SELECT DISTINCT *"
		selectors = slices.Concat(t.partition, sortedKeys(t.inPartition))
	}

	return t.sink.scan(ctx, query+t.from+where, append(slices.Clip(selectors), t.token), args, func(c cells) error {
		if token := c[t.token]; token.info.Type() == gocql.TypeBigInt {
			*reached = token.integer()
		}
		switch {
		case len(t.inPartition) == 0:
			return t.remove(ctx, c)
		case c.matches(t.inPartition):
			return t.purgePartition(ctx, c.values(t.partition))
		}
		return nil
	})
}
