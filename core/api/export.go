package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/output"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
)

// exportPath streams the rows of a stream or a table, without a limit:
// ?table=bus&from=2026-12-01&to=now&format=parquet.
const exportPath = "/v1/export"

// exportTimeout ends an export whose client has stopped reading.
const exportTimeout = 5 * time.Minute

// ForgetRequest is the body of POST /v1/forget. It selects the readings to delete by the values of their columns.
type ForgetRequest struct {
	Stream string            `json:"stream"`
	Key    map[string]string `json:"key,omitempty"`
	DryRun bool              `json:"dry_run,omitempty"` // only count
	From   string            `json:"from,omitempty"`    // a range of event time, with which Key is optional
	To     string            `json:"to,omitempty"`      // exclusive
}

func (s *Server) forget(w http.ResponseWriter, r *http.Request) (any, error) {
	var req ForgetRequest
	if err := decode(w, r, &req, `forget: the body must be {"stream": "NAME", "key": {"COLUMN": "VALUE"}}`); err != nil {
		return nil, err
	}

	// Recomputing tables can take long, so the response has no deadline. Test writers may not support deadlines.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})
	if err := s.Catalog.CatchUp(r.Context()); err != nil {
		return nil, err
	}
	return s.Catalog.Forget(r.Context(), catalog.ForgetRequest(req))
}

func (x *reader) export(w http.ResponseWriter, r *http.Request) (any, error) {
	q := r.URL.Query()
	from, to, err := readBounds(q, time.Now())
	if err != nil {
		return nil, err
	}
	format, err := readFormat(q, "csv")
	if err != nil {
		return nil, err
	}
	return x.exportRange(w, r, q.Get("table"), from, to, format)
}

// exportRange sends the rows between two times. A zero time leaves that end open.
func (x *reader) exportRange(w http.ResponseWriter, r *http.Request, table string, from, to time.Time,
	format resultFormat) (any, error) {
	text, err := x.exportQuery(table, from, to)
	if err != nil {
		return nil, err
	}

	isStream := slices.ContainsFunc(x.listTables(), func(t engine.TableInfo) bool {
		return t.Kind == ddl.KindStream && strings.EqualFold(t.Name, table)
	})
	if format.zone != nil && !isStream { // a table may have wall times, which only a query describes
		return nil, errcode.Errorf(errcode.Invalid, "export: sheet_zone needs a stream; read %s with /v1/query", table)
	}

	// The response starts only with the first batch. Until then an error can still be sent as JSON.
	var out output.Writer
	err = x.queries.each(r.Context(), text, func(rows *column.Batch) (err error) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(exportTimeout)) // test writers may not support deadlines
		if isStream && rows.Len == 0 {
			return nil
		}

		if out == nil {
			w.Header().Set("Content-Type", output.MediaType(format.name))
			w.Header().Set("Cache-Control", "no-store")
			if out, err = format.newWriter(w, rows.Schema, nil); err != nil {
				return err
			}
		}
		return out.Write(rows, nil)
	})

	switch {
	case out == nil && err == nil: // the stream has no reading in that time
		err = errcode.Errorf(errcode.NotFound, "export: %s has no rows in that time", table)
	case out != nil && (err != nil || out.Close() != nil):
		panic(http.ErrAbortHandler) // the client must not mistake a partial export for a complete one
	}
	return nil, err
}

// pastAlerts are the system tables that can be exported.
var pastAlerts = []engine.TableInfo{
	{Name: "alerts_history", Time: "at"}, {Name: "alerts$history", Time: "at"},
	{Name: "alerts_episodes", Time: "started"}, {Name: "alerts$episodes", Time: "started"},
}

// describeView returns the name and the time column of a view, or nothing if the caller can read no view of that name.
func (x *reader) describeView(name string) []engine.TableInfo {
	if !x.isView(name) {
		return nil
	}
	schema, err := x.describe("SELECT * FROM " + sql.QuoteName(name))
	if err != nil {
		return nil
	}

	view := engine.TableInfo{Name: name}
	if schema.Time >= 0 {
		view.Time = schema.Fields[schema.Time].Name
	}
	return []engine.TableInfo{view}
}

// exportQuery returns the SELECT for the rows of a table between two times. The name may have a suffix such as
// $history.
func (x *reader) exportQuery(table string, from, to time.Time) (string, error) {
	name, _, _ := strings.Cut(table, "$")
	for _, t := range slices.Concat(x.listTables(), pastAlerts, x.describeView(table)) {
		if !strings.EqualFold(t.Name, name) && !strings.EqualFold(t.Name, table) {
			continue
		}

		text := "SELECT * FROM " + sql.QuoteName(table)
		conds := []string(nil)
		for _, bound := range []struct {
			at time.Time
			op string
		}{{from, ">="}, {to, "<"}} {
			if bound.at.IsZero() {
				continue
			}
			if t.Time == "" {
				return "", errcode.Errorf(errcode.Invalid, "export: the rows of %s have no time: leave out from and to", t.Name)
			}
			conds = append(conds, compareTime(sql.QuoteName(t.Time), bound.op, bound.at))
		}

		if len(conds) > 0 {
			text += " WHERE " + strings.Join(conds, " AND ")
		}
		return text, nil
	}
	return "", errcode.Errorf(errcode.NotFound, "export: there is no stream or table %q; signalbox query 'SHOW TABLES' lists them", table)
}

// each runs a query for an export, and passes its rows to use in batches. The query runs in the long lane from the
// start (see querySlot), and query_timeout does not apply to it.
func (r restrictedQueries) each(ctx context.Context, text string, use func(*column.Batch) error) error {
	q := r.all
	p := q.newSlot(q.long, r.restriction)
	if !p.quota.exports.tryAcquire() {
		if err := q.await(ctx, p.quota.exports, &p.quota.queued, p.quota.exportLimit); err != nil {
			return err
		}
	}
	defer p.quota.exports.release()

	err := p.enter(ctx)
	if err != nil {
		return err
	}
	defer p.leave()

	share := q.limits.Pool.Share()
	defer share.Release()
	limits := engine.QueryLimits{MaxRows: q.limits.Rows, MaxBytes: q.limits.Bytes, Held: share.Hold, Settled: true}
	limits.Dialect = r.restrict(engine.Dialect{})
	err = q.state.Each(ctx, text, limits, use)

	if err != nil && !errors.Is(err, context.Canceled) {
		q.outcomes[outcomeOf(ctx, err)].Add(1)
	} else if err == nil {
		q.outcomes[answered].Add(1)
	}
	return err
}
