package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/internal/atomicfile"
	"signalbox/internal/errcode"
)

// Place is where backups are stored: a folder or an S3 bucket.
type Place interface {
	fmt.Stringer
	// Create writes a file atomically: a partial file is never visible under its name.
	Create(ctx context.Context, name string, from io.Reader) error
	// Put creates or replaces a file other than a backup atomically. Its name may contain folders, separated by slashes.
	Put(ctx context.Context, name string, content *io.SectionReader) error
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	Remove(ctx context.Context, name string) error
	list(ctx context.Context) ([]Entry, error)
}

// Entry is a backup in a place. List takes Cluster and Time from the file name.
type Entry struct {
	Name    string
	Cluster string
	Time    time.Time
	Bytes   int64

	// About is the content of backup.json. It is zero before Look, and if the backup cannot be read.
	About About
	// First is the ID of the original cluster, from which Cluster descends through restores. Look sets it.
	First string
	// apart is set if a restored cluster runs beside its original. First is then equal to Cluster.
	apart bool
}

const (
	suffix         = ".tar.zst"
	prefix         = "signalbox-"
	nameTime       = "20060102T150405Z"
	abandonedAfter = time.Hour // a file that has been unfinished for this long belongs to a process that was killed
)

// Name returns the file name for a backup of a cluster at a given time.
func Name(cluster string, at time.Time) string {
	return prefix + cluster + "-" + at.UTC().Format(nameTime) + suffix
}

func parseName(name string) (e Entry, ok bool) {
	middle, hasPrefix := strings.CutPrefix(name, prefix)
	middle, hasSuffix := strings.CutSuffix(middle, suffix)
	at := strings.LastIndexByte(middle, '-')
	if !hasPrefix || !hasSuffix || at < 1 {
		return e, false
	}
	t, err := time.Parse(nameTime, middle[at+1:])
	return Entry{Name: name, Cluster: middle[:at], Time: t}, err == nil
}

// At parses a location, which is a folder or s3://BUCKET/PREFIX. If the location ends with the file name of a backup,
// At also returns that name.
func At(where string) (p Place, name string, err error) {
	rest, isBucket := strings.CutPrefix(where, "s3://")
	if strings.HasSuffix(where, suffix) {
		name = path.Base(where)
		rest = strings.TrimSuffix(rest, path.Base(where))
	}

	switch {
	case isBucket:
		p, err = openBucket(rest)
	case strings.Contains(where, "://"):
		err = errcode.Errorf(errcode.Invalid, "%s: backups go to a folder or to s3://BUCKET/PREFIX", where)
	case where == "":
		err = errcode.Errorf(errcode.Invalid, "no place for backups is named: a folder or s3://BUCKET/PREFIX")
	default:
		p = folder(filepath.Clean(cmp.Or(rest, ".")))
	}
	return p, name, err
}

// List returns the backups in a place, the newest first according to the time in their names.
func List(ctx context.Context, in Place) ([]Entry, error) {
	all, err := in.list(ctx)
	slices.SortFunc(all, func(a, b Entry) int { return cmp.Or(b.Time.Compare(a.Time), strings.Compare(a.Name, b.Name)) })
	if err != nil {
		return nil, fmt.Errorf("backups in %s: %w", in, err)
	}
	return all, nil
}

// Find returns the place and the name of the backup that a location refers to. For a folder or a bucket that is the
// newest backup, provided that all backups there belong to one cluster.
func Find(ctx context.Context, where string) (Place, string, error) {
	// An existing file is accepted whatever its name is.
	if info, err := os.Stat(where); err == nil && info.Mode().IsRegular() {
		return folder(filepath.Dir(where)), filepath.Base(where), nil
	}

	p, name, err := At(where)
	if err != nil || name != "" {
		return p, name, err
	}

	all, err := List(ctx, p)
	if (err == nil && len(all) == 0) || errors.Is(err, fs.ErrNotExist) {
		err = errcode.Errorf(errcode.NotFound, "there is no backup in %s: its name would begin with %s and end with %s", p, prefix, suffix)
	}
	if err == nil {
		err = Look(ctx, p, all)
	}
	if err == nil {
		name, err = newest(p, all)
	}
	if err != nil {
		return nil, "", err
	}
	return p, name, nil
}

// syncEvery is how many bytes are written between calls of fsync. If the Raft log is on the same disk, ingestion would
// otherwise wait while a whole backup is flushed.
const syncEvery = 8 << 20

// folder is a Place on a disk.
type folder string

func (f folder) String() string { return string(f) }

func (f folder) Create(_ context.Context, name string, from io.Reader) (err error) {
	if err := atomicfile.MkdirAll(string(f), 0o700); err != nil {
		return err
	}
	f.sweep()

	out, err := atomicfile.Create(filepath.Join(string(f), name), 0o600)
	if err != nil {
		return err
	}
	defer out.Close()

	for more := true; more && err == nil; {
		_, err = io.CopyN(out, from, syncEvery)
		more = err == nil
		if errors.Is(err, io.EOF) {
			err = nil
		}
		if err == nil {
			err = out.Sync()
		}
	}
	if err != nil {
		return err
	}
	return out.Commit()
}

// sweep removes the unfinished backups that killed processes have left.
func (f folder) sweep() {
	left, _ := filepath.Glob(filepath.Join(string(f), "*"+prefix+"*"+suffix+atomicfile.Unfinished+"*")) // the pattern is well formed
	for _, path := range left {
		if info, err := os.Stat(path); err == nil && time.Since(info.ModTime()) > abandonedAfter {
			_ = os.Remove(path) // if this fails, the next backup tries again
		}
	}
}

func (f folder) Open(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(filepath.Join(string(f), name))
}

func (f folder) Remove(_ context.Context, name string) error {
	return os.Remove(filepath.Join(string(f), name))
}

func (f folder) list(context.Context) (out []Entry, err error) {
	all, err := os.ReadDir(string(f))
	if err != nil {
		return nil, err
	}

	for _, x := range all {
		if e, ok := parseName(x.Name()); ok {
			if info, err := x.Info(); err == nil {
				e.Bytes = info.Size()
				out = append(out, e)
			}
		}
	}
	return out, nil
}
