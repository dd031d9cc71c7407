package cassandra

import (
	"context"
	"fmt"
	"slices"

	"github.com/gocql/gocql"

	"signalbox/engine/column/text"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// This file plans the writes to a user's table, which is an existing table that the option cassandra_table names; see
// usertable.go. Such a table has no column for the row ID, so different result rows may map to one primary key. The
// plan decides which of them wins. With SkipNulls, a NULL leaves its cell unset, so their values are combined instead.

// maxKeyBytes is Cassandra's limit for a value in a primary key.
const maxKeyBytes = 65535

// userPlan has the statements of one Write for users' tables: at most one for each table and primary key, because two
// writes with one timestamp would leave a mixture of both.
type userPlan struct {
	list    []statement
	refused sinks.Refusals
	claims  *claims
	used    []*userTable          // the mappings that the statements rely on
	nulls   map[userPartition]int // NULLs in new rows

	byKey map[string]userChange // by primary key, for the table that is being planned
	name  []byte                // reused buffer for the keys of byKey
}

// userChange is the statement that is planned for a primary key.
type userChange struct {
	statement int // index in userPlan.list
	deletes   bool
}

// claims records which row wrote each primary key at the most recent log time. Cassandra merges two writes with the
// same key and timestamp cell by cell, which would mix two rows. That can happen across Writes, because resent rows
// share one log time over several Writes, and rows of a table without a key may share a primary key.
type claims struct {
	time int64
	rows map[string][16]byte
}

// admit reports whether row i of b may write a primary key. Among live rows, the last of a log entry wins. Among resent
// rows, the first wins, unless unsent reports that its statement is still in the plan, where the new row replaces it.
func (c *claims) admit(b *sinks.Batch, i int, key string, unsent bool) bool {
	if b.Time != c.time || len(c.rows) == 0 || len(c.rows) >= maxStored {
		*c = claims{b.Time, map[string][16]byte{}}
	}

	if first, taken := c.rows[key]; taken && b.Resent && !unsent {
		return first == b.IDs[i]
	}
	c.rows[key] = b.IDs[i]
	return true
}

// planUserTables plans the batches that have a cassandra_table, and returns the others.
func (s *Sink) planUserTables(ctx context.Context, batches []sinks.Batch) (*userPlan, []sinks.Batch, error) {
	p := &userPlan{claims: &s.claims, nulls: map[userPartition]int{}}
	declared := func(b sinks.Batch) bool { return hasUserTable(&b.Table) }
	if !slices.ContainsFunc(batches, declared) {
		return p, batches, nil
	}

	for _, group := range sinks.ByTable(batches) {
		group = slices.DeleteFunc(group, func(b sinks.Batch) bool { return !declared(b) })
		if err := s.planUserTable(ctx, p, group); err != nil {
			return nil, nil, err
		}
	}
	return p, slices.DeleteFunc(slices.Clone(batches), declared), nil
}

// planUserTable plans the batches of one table.
func (s *Sink) planUserTable(ctx context.Context, p *userPlan, batches []sinks.Batch) error {
	if slices.ContainsFunc(batches, func(b sinks.Batch) bool { return slices.Contains(b.Deleted, true) }) {
		// Read the schema again, because the owner may have added a column, which a deletion must not remove.
		delete(s.userTables, batches[0].Table.Name)
	}

	var last *userTable
	for i := range batches {
		b := &batches[i]
		if err := row.Check(b); err != nil {
			return err
		}

		u, err := s.userTableOf(ctx, &b.Table)
		if err != nil {
			return err
		}
		if last != nil && last.isFor(&b.Table) {
			u = last // Keep the mapping even if the schema was read again meanwhile, so that each key keeps its one statement.
		}
		if u != last {
			last = u
			p.used = append(p.used, u)
			p.byKey = make(map[string]userChange, len(b.IDs))
		}

		for j := range b.IDs {
			// The deletion of a row with an invalid key has nothing to delete.
			if err := p.add(u, b, j); err != nil && !row.Deleted(b, j) {
				err = fmt.Errorf("cassandra_table %s: %w", b.Table.Destinations.CassandraTable, err)
				p.refused = append(p.refused, sinks.Refusal{Batch: b, Row: j, Err: err})
			}
		}
	}
	return nil
}

// add plans row i of b, and replaces the statement that is planned for its primary key, if any. An error means that the
// row is refused.
func (p *userPlan) add(u *userTable, b *sinks.Batch, i int) error {
	key, err := u.bindKey(b, i)
	if err != nil {
		return err
	}

	p.name = appendPartition(p.name[:0], &u.layout, key)
	name := string(p.name)
	deletes := row.Deleted(b, i)
	// The change's table includes the primary key, so st.change.table also serves as the key for claims.
	st := statement{cql: u.write, what: name, table: b.Table.Name, to: &u.layout, toUserTable: true,
		change: change{b.Table.Name + name, b.IDs[i], b.WriteTime()}}
	was, planned := p.byKey[name]

	if deletes {
		// A deletion wins a tie. It is dated just before its entry, so that it yields to another row of that entry,
		// even to one that is written early or resent.
		time := b.Time - 1
		if planned && !was.deletes && p.list[was.statement].change.time == b.Time {
			// The same entry writes this key. The deletion applies only if it is for the same row.
			if p.list[was.statement].change.id != b.IDs[i] {
				return nil
			}
			time = b.Time
		}
		st.cql = u.retract
		st.args = append([]any{time}, key...)
	} else if st.args, err = u.bindWrite(b, i, key); err != nil {
		return err
	}

	// With SkipNulls, the caller resends each cell once, so several rows of a key must pass.
	mayCollide := !deletes && len(b.Table.RowKey.Parts) == 0 && !b.Table.Destinations.SkipNulls
	if st.cql == "" || (mayCollide && !p.claims.admit(b, i, st.change.table, planned)) {
		return nil
	}

	if b.Resent {
		st.resent = true
		st.partition = key[:len(u.partition)]
	}

	// The statement replaces the planned one, unless that is a deletion which must still clear the unset cells.
	replaces := planned
	if planned && !deletes && b.Table.Destinations.SkipNulls {
		replaces = combine(&st, &p.list[was.statement], was.deletes)
	}
	if !replaces && !deletes {
		p.countNulls(u, b, i, &st, key)
	}

	if !replaces {
		was.statement = len(p.list)
		p.list = append(p.list, statement{})
	}
	p.list[was.statement] = st
	p.byKey[name] = userChange{was.statement, deletes}
	return nil
}

// combine preserves the effect of an earlier statement for the same key on the cells that a write leaves unset. It
// copies the values of an earlier write, or dates an earlier deletion before the write. It reports whether the write
// replaces the earlier statement.
func combine(write, earlier *statement, deletes bool) (replaces bool) {
	if deletes {
		before := min(earlier.args[0].(int64), write.change.time-1)
		earlier.args[0] = before
		earlier.change.time = before
		return false
	}
	for k, value := range write.args {
		if value == any(gocql.UnsetValue) {
			write.args[k] = earlier.args[k]
		}
	}
	return true
}

// countNulls counts the NULLs of a write for its partition. It ignores revisions and tables with one row per partition,
// whose tombstones replace each other.
func (p *userPlan) countNulls(u *userTable, b *sinks.Batch, i int, write *statement, key []any) {
	if len(u.key) == len(u.partition) || (b.Revisions[i] > 1 && !b.Resent) {
		return
	}

	n := 0
	for _, value := range write.args {
		if value == nil {
			n++
		}
	}
	if n > 0 {
		partition := appendPartition(nil, &u.layout, key[:len(u.partition)])
		p.nulls[userPartition{targetOf(&b.Table), string(partition)}] += n
	}
}

// bindKey returns the primary key of row i, or an error if Cassandra would refuse it.
func (u *userTable) bindKey(b *sinks.Batch, i int) ([]any, error) {
	key, err := appendCells(make([]any, 0, len(u.key)), u.key, b, i)

	for k, value := range key {
		switch s, _ := value.(string); {
		case value == nil:
			return nil, fmt.Errorf("the key column %s is NULL", u.key[k].name)
		case k == 0 && len(u.partition) == 1 && isEmpty(value):
			return nil, fmt.Errorf("the partition key %s is empty", u.key[k].name)
		case len(s) > maxKeyBytes:
			return nil, fmt.Errorf("the key column %s has over %d bytes", u.key[k].name, maxKeyBytes)
		}
	}
	return key, err
}

// bindWrite returns the arguments of u.write for row i: the values, then the key. The timestamp comes first in an
// UPDATE, and last in an INSERT.
func (u *userTable) bindWrite(b *sinks.Batch, i int, key []any) ([]any, error) {
	args := make([]any, 0, len(u.values)+len(key)+1)
	if u.updates() {
		args = append(args, b.WriteTime())
	}

	args, err := appendCells(args, u.values, b, i)
	for k, value := range args {
		if value == nil && u.source.Destinations.SkipNulls {
			args[k] = gocql.UnsetValue
		}
	}

	args = append(args, key...)
	if !u.updates() {
		args = append(args, b.WriteTime())
	}
	return args, err
}

// appendCells appends the converted values of some columns of row i, with nil for NULL.
func appendCells(args []any, columns []userColumn, b *sinks.Batch, i int) ([]any, error) {
	for _, c := range columns {
		d := row.Cell(b.Rows, c.ordinal, i)
		if d.Null {
			args = append(args, nil)
			continue
		}
		value, fits := c.convert(d)
		if !fits {
			shown := text.Of(b.Rows.Schema.Fields[c.ordinal].Type, d)
			return nil, fmt.Errorf("the value %.100q does not fit column %s of type %s", shown, c.name, c.typ)
		}
		args = append(args, value)
	}
	return args, nil
}
