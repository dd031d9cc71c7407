package api

import (
	"encoding/json/v2"
	"net/http"
	"time"

	"signalbox/core/catalog"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/errcode"
)

// ImportPath accepts the steps of an import. See catalog.ImportRequest.
const ImportPath = "/v1/import"

// maxImportBytes has room for the largest frame in base64.
const maxImportBytes = wire.MaxBatchBytes * 3 / 2

func (s *Server) importStep(w http.ResponseWriter, r *http.Request) (any, error) {
	var req catalog.ImportRequest
	body := http.MaxBytesReader(w, r.Body, maxImportBytes)
	if err := json.UnmarshalRead(body, &req, json.RejectUnknownMembers(true), json.MatchCaseInsensitiveNames(true)); err != nil {
		return nil, errcode.Errorf(errcode.Invalid, `import: the body must be {"do": "STEP", "stream": "NAME", …}: %w`, err)
	}

	// Replaying history can take long, so the response has no deadline.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})
	if req.Do != catalog.ImportAdd {
		if err := s.Catalog.CatchUp(r.Context()); err != nil {
			return nil, err
		}
	}

	if req.Do == catalog.ImportStored {
		all := s.newReader(engine.Restriction{}, nil)
		return all.exportRange(w, r, req.Stream, time.UnixMicro(req.From), time.UnixMicro(req.To+1), resultFormat{name: "parquet"})
	}
	return s.Catalog.Import(r.Context(), req)
}
