package fsm

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"

	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// StaticTables captures the static tables. The version of each is the log entry that set its rows.
func (m *Machine) StaticTables() []engine.StaticTable { return m.engine().StaticTables() }

// KeyedTables captures the static tables that change by rows.
func (m *Machine) KeyedTables() []*keyed.State { return withEngine(m, (*engine.Engine).KeyedTables) }

// KeyedTable captures one static table that changes by rows.
func (m *Machine) KeyedTable(name string) (*keyed.State, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	tables := m.st.engine.KeyedTables()
	if i := slices.IndexFunc(tables, func(t *keyed.State) bool { return strings.EqualFold(t.Name, name) }); i >= 0 {
		return tables[i], nil
	}

	if m.st.engine.Schema(name) == nil {
		return nil, errcode.Errorf(errcode.NotFound, "there is no table %s", name)
	}
	return nil, errcode.Errorf(errcode.Invalid, "%s is not a reference table: only a static table with "+
		"OPTIONS (key '…', editable 'true') can be edited", name)
}

// rowsItem has an encoded keyed.Command, or names the upload that has it.
type rowsItem struct {
	command []byte
	upload  Upload
}

// Fields implements wire.Record.
func (x *rowsItem) Fields(f *wire.Fields) {
	f.Bytes(&x.command)
	if f.More(x.upload.Parts > 0) {
		x.upload.Fields(f)
	}
}

// RowsItem changes rows of a static table, all or none. The encoded command is either in the item or in an upload.
// Its verdict is Outdated if the command was made for another definition of the table, or polled against other rows.
func RowsItem(command []byte, upload Upload) Item {
	return record(ItemRows, &rowsItem{command, upload})
}

// changeRows applies an ItemRows, and passes the table's new versions to history and to the running jobs.
func (m *Machine) changeRows(d []byte) error {
	s := m.st
	var x rowsItem
	if err := wire.ReadRecord(d, "rows item", &x); err != nil {
		return err
	}
	if !s.features().Has(feature.RowChanges) {
		return errors.New("row changes need feature level 8")
	}

	if x.upload.Parts > 0 {
		parts, err := s.takeUpload(x.upload)
		if err != nil {
			return errcode.Errorf(errcode.Unavailable, "the rows for %s have not all arrived; try again", x.upload.Table)
		}
		x.command = bytes.Join(parts, nil)
	}

	c, err := keyed.Decode(x.command)
	if err != nil {
		return err
	}
	versions, err := s.engine.ChangeRows(c, s.index, s.tick)
	for _, v := range versions {
		m.keepVersion(c.Table, v)
		s.jobs.RowsChanged(c.Table, v, len(x.command))
	}
	return err
}

// setAsideRows frees the upload of an ItemRows in a poison entry, and counts the item as a failed poll. A small command
// is unlikely to be what crashed the nodes, so only a large one keeps the next poll from repeating it.
func (s *state) setAsideRows(d []byte) {
	var x rowsItem
	if !s.features().Has(feature.PollNotes) || wire.ReadRecord(d, "rows item", &x) != nil {
		return
	}

	if i := s.findUpload(x.upload); i >= 0 {
		s.engine.SetAsidePoll(x.upload.Table, s.uploads[i].bytes, s.tick)
		s.dropUpload(x.upload)
	} else {
		s.engine.SetAsidePoll(keyed.TableOf(x.command), 0, s.tick)
	}
}

func (m *Machine) keepVersion(table string, v keyed.Version) {
	if m.opts.History != nil {
		m.opts.History.TableVersion(table, v)
	}
}

// keepTables gives history the rows that a committed change has set.
func (m *Machine) keepTables(p *engine.Plan, uploaded []tableRows) {
	for _, t := range uploaded {
		if m.opts.History != nil && !p.Next.Find(t.name).Definition.ChangesByRows() {
			m.opts.History.Table(m.st.index, t.name, t.rows)
		}
	}

	for _, r := range p.Next.Relations {
		if r.Kind != ddl.KindStatic {
			continue
		}
		if v, isNew := p.KeyedVersion(r.Name, m.st.index); isNew {
			m.keepVersion(r.Name, v)
		}
	}
}

// followRows returns a function that applies the row changes in a tail to the static tables of a branch, up to a given
// entry. Each call continues where the previous one stopped. The tables in fixed keep their rows.
func followRows(branch *engine.Engine, tail *history.View, fixed []string) (upTo func(index uint64) error, err error) {
	var followers []func(index uint64) error
	for _, t := range branch.StaticTables() {
		versions, err := tail.TableVersions(t.Name, history.Gap{UpTo: math.MaxUint64})
		if err != nil {
			return nil, err
		}
		isFixed := slices.ContainsFunc(fixed, func(name string) bool { return strings.EqualFold(name, t.Name) })
		if len(versions) == 0 || isFixed {
			continue
		}

		table, err := keyed.New(t.Rows, versions[0].Key)
		if err != nil {
			return nil, ddl.ErrOutdated // the change removes the old key, so it needs a tail without row changes
		}
		followers = append(followers, func(index uint64) error {
			for ; len(versions) > 0 && versions[0].Index <= index; versions = versions[1:] {
				rows, err := versions[0].Rows()
				if err != nil {
					return err
				}
				table.Apply(&keyed.Change{Rows: keyed.Convert(rows, t.Rows.Schema, ddl.Widen), Removed: versions[0].Removed})
				branch.UseRows(t.Name, table)
			}
			return nil
		})
	}

	return func(index uint64) (err error) {
		for _, follow := range followers {
			err = errors.Join(err, follow(index))
		}
		return err
	}, nil
}
