// Package backup defines the format of a backup, the places where backups are stored, and their schedule.
//
// A backup is one file that ordinary tools can read: a tar archive, compressed with zstd. It begins with backup.json,
// which describes it, and ends with SHA256SUMS. A backup that was read to its end without an error is complete. A
// damaged, partial or foreign one is refused with an error that says so. The package does not interpret the files in a
// backup, except to verify the readings.
package backup

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/klauspost/compress/zstd"

	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/internal/errcode"
)

const (
	aboutName = "backup.json"
	sumsName  = "SHA256SUMS"
	maxFiles  = 64
	maxText   = 1 << 20 // the maximum size of backup.json and SHA256SUMS
	maxWindow = 8 << 20 // bounds the memory of the zstd decoder
)

// Files in a backup.
const (
	StateFile    = "state"      // the replicated state, as in a Raft snapshot
	ResultsFile  = "results.db" // the database of results that every node keeps locally
	ReadingsFile = "readings"   // the part of history that the setting backup.readings selects
	SettingsFile = "core.yaml"  // the configuration of the node that made the backup, without secrets
)

// About describes a backup. It is the content of backup.json.
type About struct {
	Format  int       `json:"format"`  // the feature level of the state
	Cluster string    `json:"cluster"` // the cluster's ID
	Index   uint64    `json:"index"`   // the last log entry that the backup includes
	Time    time.Time `json:"time"`
	Node    string    `json:"node"`    // the node that made the backup
	Program string    `json:"program"` // the version of that node

	// Was is the ID of the cluster from whose backup this cluster was restored, if any.
	Was string `json:"was,omitempty"`

	// Host, Folder and Agents help people to recognize the cluster without knowing its ID.
	Host   string   `json:"host,omitempty"`
	Folder string   `json:"folder,omitempty"` // the data_dir of the node
	Agents []string `json:"agents,omitempty"` // a few of the cluster's agents

	// LacksReadings says which readings are missing because of damage or a hole in the history. It is empty if none
	// are.
	LacksReadings string `json:"lacks_readings,omitempty"`
	// Commands lists the tables that send a payload but have no mqtt_max_age or endpoint_max_age. After a restore, they
	// send their payloads again for the readings that agents resend.
	Commands []string `json:"commands,omitempty"`
}

// String names a backup in a sentence.
func (a About) String() string {
	return fmt.Sprintf("backup of %s, cluster %s, log entry %d", a.Time.UTC().Format(time.RFC3339), a.Cluster, a.Index)
}

// Errors of Read. Each says what to do.
var (
	ErrForeign = errcode.Errorf(errcode.Invalid, "it is no backup of Signalbox: name a file that signalbox backup has written")
	errDamaged = errcode.Errorf(errcode.Invalid,
		"it is damaged or not complete: take another one (signalbox backup list), or copy it again from where it came")
	// errHistory is returned only when a backup is checked without being extracted. Such a backup can still be
	// restored.
	errHistory = errcode.Errorf(errcode.Invalid,
		"its state and results are intact and can be restored, but its history is incomplete: make a new backup")
	errNewer = errcode.Errorf(errcode.Invalid, "it was made by a newer Signalbox: use that version")
)

// Results is the content of ResultsFile.
type Results interface {
	io.Reader
	Size() int64
}

// Write writes a backup of files, which are in dir. It streams results into it as ResultsFile, unless results is nil.
func Write(w io.Writer, about About, results Results, dir string, files ...string) error {
	zw, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}

	about.Format = max(about.Format, engine.FirstLevel)
	text, err := json.MarshalIndent(about, "", "  ")
	if err != nil {
		return err
	}

	tw := tar.NewWriter(zw)
	sums := bytes.Buffer{}
	add := func(name string, size int64, from io.Reader) error {
		if err := tw.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o600, ModTime: about.Time.Truncate(time.Second)}); err != nil {
			return err
		}
		sum := sha256.New()
		_, err := io.Copy(io.MultiWriter(tw, sum), from)
		fmt.Fprintf(&sums, "%x  %s\n", sum.Sum(nil), name)
		return err
	}

	if err := add(aboutName, int64(len(text)), bytes.NewReader(text)); err != nil {
		return err
	}
	for _, name := range files {
		if err := addFile(add, dir, name); err != nil {
			return err
		}
	}
	if results != nil {
		if err := add(ResultsFile, results.Size(), results); err != nil {
			return err
		}
	}

	if err := add(sumsName, int64(sums.Len()), bytes.NewReader(sums.Bytes())); err != nil {
		return err
	}
	return errors.Join(tw.Close(), zw.Close())
}

func addFile(add func(string, int64, io.Reader) error, dir, name string) error {
	f, err := os.Open(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return add(name, info.Size(), f)
}

// Read reads a backup to its end, and compares every file with its hash. It extracts the files into dir. If dir is "",
// it only checks them.
func Read(r io.Reader, dir string) (About, error) { return read(r, dir, readAll) }

// The values of the last argument of read and verify.
const (
	readAll       = false
	readAboutOnly = true
)

// read implements Read. If aboutOnly is set, it stops after backup.json.
func read(r io.Reader, dir string, aboutOnly bool) (about About, err error) {
	zr, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return about, err
	}
	defer zr.Close()

	tr := tar.NewReader(zr)
	sums := bytes.Buffer{} // the hashes of the files so far, in the format of SHA256SUMS
	var incomplete error   // an errHistory, which is returned only if everything else is intact
	for i := range maxFiles {
		h, err := tr.Next()
		switch {
		case i == 0 && !errors.Is(err, io.ErrUnexpectedEOF) && (err != nil || h.Name != aboutName):
			return about, classifyError(err, ErrForeign)
		case err != nil:
			return about, classifyError(err, errDamaged)
		case h.Name != filepath.Base(h.Name) || strings.HasPrefix(h.Name, "."):
			return about, ErrForeign
		case h.Name == sumsName:
			theirs, err := io.ReadAll(io.LimitReader(tr, maxText))
			// Read the rest too, so that the checksum of the compressed stream is verified.
			if err == nil {
				_, err = io.Copy(io.Discard, zr)
			}
			if err != nil || !bytes.Equal(theirs, sums.Bytes()) {
				return about, classifyError(err, errDamaged)
			}
			return about, incomplete
		}

		text, err := extract(tr, dir, h.Name, &sums, func(content io.Reader) {
			if h.Name != ReadingsFile || dir != "" {
				return
			}
			if err := history.Verify(content, about.Index); err != nil {
				incomplete = fmt.Errorf("%w (%w)", errHistory, err)
			}
		})
		if err == nil && h.Name == aboutName {
			err = about.parse(text)
		}
		if err != nil {
			return about, classifyError(err, errDamaged)
		}
		if aboutOnly {
			return about, nil
		}
	}
	return about, ErrForeign
}

func (a *About) parse(text []byte) error {
	switch err := json.Unmarshal(text, a); {
	case err != nil || a.Format == 0 || a.Cluster == "":
		return ErrForeign
	case a.Format > engine.Level:
		return fmt.Errorf("%w (%s)", errNewer, a.Program)
	}
	return nil
}

// extract writes a file into dir unless dir is "", appends its hash to sums, and returns its first maxText bytes.
// inspect may read the content as it passes.
func extract(from io.Reader, dir, name string, sums *bytes.Buffer, inspect func(io.Reader)) (text []byte, err error) {
	sum := sha256.New()
	begin := &prefixWriter{}
	out := io.Writer(io.Discard)

	if dir != "" {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, f.Close()) }()
		out = f
		defer func() {
			if err == nil {
				err = f.Sync()
			}
		}()
	}

	to := io.MultiWriter(out, sum, begin)
	inspect(io.TeeReader(from, to))
	_, err = io.Copy(to, from)
	fmt.Fprintf(sums, "%x  %s\n", sum.Sum(nil), name)
	return begin.text, err
}

// prefixWriter is a writer that keeps the first maxText bytes, and discards the rest.
type prefixWriter struct{ text []byte }

func (b *prefixWriter) Write(p []byte) (int, error) {
	b.text = append(b.text, p[:min(len(p), maxText-len(b.text))]...)
	return len(p), nil
}

// sourceError is an error of the storage from which a backup is read. It says nothing about the backup itself.
type sourceError struct{ error }

func (e *sourceError) Unwrap() error { return e.error }

// classifyError decides whether to blame the backup for err. It returns err unchanged if the cause lies elsewhere, or
// if err is already ErrForeign or errNewer. In all other cases it returns fallback, which wraps err if there is one.
func classifyError(err, fallback error) error {
	var diskErr *fs.PathError // an error of the local disk; only a failed read is blamed on the backup
	var storageErr *sourceError
	switch {
	case err == nil:
		return fallback
	case errors.As(err, &diskErr) && diskErr.Op != "read", errors.As(err, &storageErr):
		return err
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err
	case errors.Is(err, ErrForeign), errors.Is(err, errNewer):
		return err
	}
	return fmt.Errorf("%w (%w)", fallback, err)
}

// Save writes a backup to a place, and then reads it back to verify it. A backup that fails the check is removed,
// unless only its history is incomplete.
func Save(ctx context.Context, to Place, name string, from io.Reader) (about About, err error) {
	err = to.Create(ctx, name, from)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return about, fmt.Errorf("backup to %s: %w: make room there, or keep fewer backups", to, err)
	}
	if err != nil {
		return about, fmt.Errorf("backup to %s: %w", to, err)
	}

	if about, err = Verify(ctx, to, name); err != nil && !errors.Is(err, errHistory) {
		return about, errors.Join(
			errcode.Errorf(errcode.Internal, "what was written is not what can be read back: %w", err),
			to.Remove(ctx, name))
	}
	return about, nil
}

// Verify reads a backup and checks it.
func Verify(ctx context.Context, in Place, name string) (About, error) {
	return verify(ctx, in, name, readAll)
}

// verify implements Verify. If aboutOnly is set, it stops after backup.json.
func verify(ctx context.Context, in Place, name string, aboutOnly bool) (about About, err error) {
	r, err := in.Open(ctx, name)
	if err == nil {
		about, err = read(r, "", aboutOnly)
		_ = r.Close()
	}
	if err != nil {
		return about, fmt.Errorf("%s in %s: %w", name, in, err)
	}
	return about, nil
}
