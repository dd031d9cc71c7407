package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"signalbox/core/auth"
	"signalbox/core/reference/rowedit"
	"signalbox/engine"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
)

// RowsPath edits a row of an editable table.
const RowsPath = "/v1/rows"

// maxEditAttempts is how often an edit is checked again because the row has changed before it was applied.
const maxEditAttempts = 5

// RowEdit is the body of POST /v1/rows. Its maps have JSON values by column name. A string is converted to the column's
// type as by CAST.
type RowEdit struct {
	Table  string                     `json:"table"`
	Key    map[string]json.RawMessage `json:"key"`
	Set    map[string]json.RawMessage `json:"set,omitempty"` // other columns keep their values, or are NULL in a new row
	Delete bool                       `json:"delete,omitempty"`

	// Old has the values that the row must still have. Those of a missing row are NULL. Without Overwrite, an edit
	// replaces or deletes only NULLs and the values in Old.
	Old       map[string]json.RawMessage `json:"old,omitempty"`
	Overwrite bool                       `json:"overwrite,omitempty"`
}

// editRole returns the role that may edit a table. A table with the members of a scope needs an admin, because an edit
// changes who sees what.
func editRole(table *keyed.State) auth.Role {
	if table.HasMembers {
		return auth.Admin
	}
	return auth.Operate
}

// withOwner adds to t who changes its rows: editors, or a polled source. state is nil if the rows come from a file or a
// query.
func withOwner(t Table, state *keyed.State) Table {
	if state == nil {
		return t
	}
	t.Key = state.Key
	t.Source = state.Source
	t.NotLoaded = !state.Loaded
	if state.Editable {
		t.EditRole = editRole(state)
	}
	return t
}

func (s *Server) editRow(w http.ResponseWriter, r *http.Request) (any, error) {
	const must = `the body must be like {"table": "limits", "key": {"freezer": "F07"}, "set": {"celsius": -18}, ` +
		`"old": {"celsius": -15}}`
	var req RowEdit
	if err := decode(w, r, &req, must); err != nil {
		return nil, err
	}
	if req.Table == "" {
		return nil, errcode.Errorf(errcode.Invalid, "%s: no table is named", must)
	}

	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	// A follower may not yet have the row that the caller has seen.
	if err := s.Catalog.CatchUp(ctx); err != nil {
		return nil, err
	}

	for attempt := 1; ; attempt++ {
		table, edit, err := s.checkEdit(ctx, req)
		if err != nil {
			return nil, err
		}
		index, err := s.commitEdit(ctx, table, edit)
		if err == nil || errcode.Of(err) != errcode.Conflict || attempt == maxEditAttempts {
			return ActionDone{Index: index, Done: edit.Effect}, err
		}
	}
}

// tableToEdit returns a keyed table. It fails if the table is editable and the caller's role is too low to edit it.
func (s *Server) tableToEdit(ctx context.Context, name string) (*keyed.State, error) {
	table, err := s.State.KeyedTable(name)
	if err != nil {
		return nil, err
	}
	if by := auth.Of(ctx); table.Editable && !by.Role.May(editRole(table)) {
		s.Access.count(&s.Access.counts.Role)
		return nil, &statusError{http.StatusForbidden, fmt.Sprintf("%s holds the members of a scope, so editing it "+
			"needs the role admin; %s has the role %s", table.Name, by.Name, by.Role)}
	}
	return table, nil
}

// editor returns the name under which the caller appears in the list of a table's changes.
func (s *Server) editor(ctx context.Context) string {
	by := auth.Of(ctx).Name
	if s.Catalog.Identify != nil {
		by, _ = s.Catalog.Identify(by)
	}
	return by
}

// checkEdit compares a request with the current row.
func (s *Server) checkEdit(ctx context.Context, req RowEdit) (*keyed.State, *rowedit.Edit, error) {
	table, err := s.tableToEdit(ctx, req.Table)
	if err != nil {
		return nil, nil, err
	}

	lastChange := func(sql string) string {
		rows, _, err := s.State.Query(ctx, sql, engine.QueryLimits{})
		if err != nil || rows.Len == 0 {
			return ""
		}
		return rows.Cols[0].Str(0)
	}
	edit, err := rowedit.Plan(table, rowedit.Request(req), lastChange)
	return table, edit, err
}

// commitEdit returns the index of the edit's log entry, or the table's version if the edit changes nothing.
func (s *Server) commitEdit(ctx context.Context, table *keyed.State, edit *rowedit.Edit) (index uint64, err error) {
	if edit.Effect == rowedit.Unchanged {
		return table.Version, nil
	}
	command, err := table.Edit(s.editor(ctx), []keyed.Edit{edit.Edit})
	if err != nil {
		return 0, err
	}
	return s.Catalog.ChangeRows(ctx, command)
}
