package replay

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/core/catalog"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
)

// loadTables fills the static tables from their files.
func (r *run) loadTables() error {
	r.static = map[string]*column.Batch{}
	for _, name := range slices.Sorted(maps.Keys(r.opt.Tables)) {
		info, err := r.table(name)
		if err != nil || info.Kind != ddl.KindStatic {
			return errcode.Errorf(errcode.NotFound,
				"--table %s=%s: no such static table; declare it with CREATE TABLE %s (…) in the schema",
				name, r.opt.Tables[name], name)
		}
		if err := r.loadTable(info, catalog.Disk(r.opt.Tables[name], r.opt.Tables[name])); err != nil {
			return err
		}
	}

	for _, f := range r.opt.Beside {
		info, err := r.table(catalog.TableOf(f))
		if err != nil || info.Kind != ddl.KindStatic || r.static[strings.ToLower(info.Name)] != nil {
			continue // the file belongs to no static table, or the table is already loaded
		}
		if err := r.loadTable(info, f); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) loadTable(info engine.TableInfo, file catalog.File) error {
	t, err := file.ReadKeyedRows(info.Schema, info.StaticKey, nil)
	if err != nil {
		return err
	}
	for _, note := range t.Notes {
		fmt.Fprintf(r.stderr, "%s: %s\n", file.Name, note)
	}

	r.static[strings.ToLower(info.Name)] = t.Batch
	return r.eng.LoadTable(info.Name, 1, t.Batch)
}
