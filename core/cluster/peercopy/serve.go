package peercopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"signalbox/core/cluster/blockcopy"
	"signalbox/core/cluster/diskroom"
	"signalbox/core/deliver/sinkset"
	"signalbox/sinks"
)

const (
	// SinkPath, followed by the name of a sink, is the path of a database on the peer channel. POST is an exchange of
	// package blockcopy. GET, which 0.3.0 and earlier use, returns the plain file.
	SinkPath = "/sink/"

	// snapshotHeader holds the size of the database and its cursor, separated by a space.
	snapshotHeader = "Signalbox-Snapshot"

	// emptyDatabase is the response about a database without results. Clients recognize it by these words, which all
	// releases use.
	emptyDatabase = "its database is still empty"
)

// SinkServer answers SinkPath+"{name}".
type SinkServer struct {
	Sinks   sinkset.Set
	DataDir string
	Stall   time.Duration // how long a copy may make no progress
	Log     *slog.Logger
	// BorrowDisk returns a context that ends before the disk of DataDir is full.
	BorrowDisk func(context.Context) (_ context.Context, release func())
}

// ServeHTTP streams a sink's database to another node, which checks it.
func (v SinkServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s := v.Sinks.Find(r.PathValue("name"))
	if s == nil || s.Copier == nil {
		http.Error(w, "no such sink, or it cannot be copied", http.StatusNotFound)
		return
	}
	digests, err := io.ReadAll(io.LimitReader(r.Body, blockcopy.MaxDigestBytes))
	if err != nil {
		panic(http.ErrAbortHandler)
	}

	ctx, release := v.BorrowDisk(r.Context())
	defer release()
	from, err := Snapshot(ctx, s, v.DataDir, nil)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	defer from.Close()
	if from.Cursor() == 0 {
		http.Error(w, emptyDatabase, http.StatusInternalServerError)
		return
	}

	out := peerWriter{w, v.Stall}
	if r.Method == http.MethodPost {
		w.Header().Set(snapshotHeader, fmt.Sprint(from.Size(), from.Cursor()))
		err = blockcopy.Send(out, from, from.Size(), digests)
	} else {
		w.Header().Set("Content-Length", fmt.Sprint(from.Size()))
		_, err = io.Copy(out, from)
	}
	if err != nil {
		v.Log.Warn(fmt.Sprintf("results (%s): a copy for another node ended early: %v",
			s.Name(), cmp.Or(context.Cause(ctx), err)), "sink", s.Name())
		panic(http.ErrAbortHandler)
	}
}

// peerWriter sends each write at once, and fails if the peer does not take it in time.
type peerWriter struct {
	w     http.ResponseWriter
	stall time.Duration
}

func (p peerWriter) Write(data []byte) (int, error) {
	c := http.NewResponseController(p.w)
	if err := c.SetWriteDeadline(time.Now().Add(p.stall)); err != nil {
		return 0, err
	}
	n, err := p.w.Write(data)
	return n, cmp.Or(err, c.Flush())
}

// Snapshot returns a consistent snapshot of the database of a sink, which must be a sinks.Copier. If the sink cannot
// stream a snapshot, it is first copied to a temporary file in dataDir. at, unless it is nil, is called at the moment
// of the snapshot.
func Snapshot(ctx context.Context, s *sinkset.Sink, dataDir string, at func() error) (sinks.Snapshot, error) {
	if s.Snapshotter != nil {
		return s.Snapshotter.Snapshot(ctx, at)
	}

	dir, err := os.MkdirTemp(dataDir, "copy-")
	if err != nil {
		return nil, err
	}

	path := filepath.Join(dir, "copy")
	staged := stagedCopy{}
	staged.cursor, err = s.Copier.CopyTo(ctx, path, at)
	if err == nil {
		staged.File, err = os.Open(path)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return staged, nil
}

// stagedCopy is the sinks.Snapshot of a file that CopyTo has written and checked.
type stagedCopy struct {
	*os.File
	cursor uint64
}

func (c stagedCopy) Size() int64    { return diskroom.FileSize(c.Name()) }
func (c stagedCopy) Cursor() uint64 { return c.cursor }
func (c stagedCopy) Check() error   { return nil }
func (c stagedCopy) Close() error {
	return errors.Join(c.File.Close(), os.RemoveAll(filepath.Dir(c.Name())))
}

// DropStaged removes the temporary copies of databases that a killed process has left in dir. Each may be as large as
// its database. The partial files of a Fetcher stay.
func DropStaged(dir string) {
	left, _ := filepath.Glob(filepath.Join(dir, "copy-*")) // the pattern is well formed
	for _, path := range left {
		if name := strings.TrimPrefix(filepath.Base(path), "copy-"); strings.Trim(name, "0123456789") == "" {
			_ = os.RemoveAll(path) // if this fails, the next start tries again
		}
	}
}
