package api

import (
	"io"
	"net/http"
	"time"
)

// BackupPath gives a backup of the whole cluster. Its name is in the header BackupName.
const (
	BackupPath = "/v1/backup"
	BackupName = "Signalbox-Backup"
)

// BackupStatus is what the node that leads does about backups.
type BackupStatus struct {
	To    string `json:"to"`             // "" = no backups are configured
	Last  string `json:"last,omitempty"` // when the newest one was made
	Bytes int64  `json:"bytes"`          // of it
	Kept  int    `json:"kept"`           // how many there are
	Error string `json:"error,omitempty"`

	LacksReadings string `json:"lacks_readings,omitempty"` // what damage or a hole has kept out of the newest one
}

func (s *Server) backup(w http.ResponseWriter, r *http.Request) (any, error) {
	out := &endless{w: w}
	err := s.Backup(r.Context(), func(name string) io.Writer {
		w.Header().Set("Content-Type", "application/zstd")
		w.Header().Set(BackupName, name)
		out.begun = true
		return out
	})
	if err != nil && out.begun {
		panic(http.ErrAbortHandler) // the client sees that it is not whole
	}
	return nil, err
}

// endless is an answer of any size: it ends when the client takes nothing for answerTimeout.
type endless struct {
	w     http.ResponseWriter
	begun bool
}

func (e *endless) Write(p []byte) (int, error) {
	_ = http.NewResponseController(e.w).SetWriteDeadline(time.Now().Add(answerTimeout)) // a writer of a test may have none
	return e.w.Write(p)
}
