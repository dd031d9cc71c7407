package api

import (
	"net/http"

	"signalbox/core/catalog"
)

// JobsResponse answers GET /v1/jobs, and POST /v1/jobs/cancel with the jobs that are left.
type JobsResponse struct {
	Jobs []catalog.Job `json:"jobs"`
}

// CancelRequest is the body of POST /v1/jobs/cancel.
type CancelRequest struct {
	ID uint64 `json:"id"`
}

func (s *Server) jobs(http.ResponseWriter, *http.Request) (any, error) {
	return JobsResponse{s.Catalog.Jobs()}, nil
}

func (s *Server) cancelJob(w http.ResponseWriter, r *http.Request) (any, error) {
	var req CancelRequest
	if err := decode(w, r, &req, `cancel: the body must be {"id": NUMBER}`); err != nil {
		return nil, err
	}
	if _, err := s.Catalog.CancelJob(r.Context(), req.ID); err != nil {
		return nil, err
	}
	return s.jobs(w, r)
}
