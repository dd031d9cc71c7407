package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/rclone/gofakes3"
	"github.com/rclone/gofakes3/s3mem"

	"signalbox/engine"
)

var made = time.Date(2026, 12, 17, 21, 0, 0, 0, time.UTC)

// sample writes a backup with one file of random bytes.
func sample(t *testing.T, size int) []byte {
	t.Helper()
	dir, state, out := t.TempDir(), make([]byte, size), bytes.Buffer{}
	_, _ = rand.NewChaCha8([32]byte{}).Read(state)
	if err := os.WriteFile(filepath.Join(dir, "state"), state, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Write(&out, About{Cluster: "c1", Index: 7, Time: made, Node: "core1"}, nil, dir, "state"); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// storage is an S3 server with a bucket, which checks signatures.
func storage(t *testing.T) {
	t.Helper()
	memory := s3mem.New()
	if err := memory.CreateBucket(t.Context(), "depot"); err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(gofakes3.New(memory, gofakes3.WithV4Auth(map[string]string{"key": "secret"})).Server())
	t.Cleanup(s.Close)
	for name, v := range map[string]string{"AWS_ENDPOINT_URL": s.URL, "AWS_REGION": "us-east-1", "AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": "", "AWS_PROFILE": "", "AWS_ENDPOINT_URL_S3": ""} {
		t.Setenv(name, v)
	}
}

// A folder and a bucket keep backups in the same way. The large one takes more than one part of an upload.
func TestPlaces(t *testing.T) {
	storage(t)
	small, large := sample(t, 1000), sample(t, partBytes+1000)
	for _, where := range []string{filepath.Join(t.TempDir(), "new", "folder"), "s3://depot", "s3://depot/backups/today/"} {
		in, _, err := At(where)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := Find(t.Context(), where); err == nil || !strings.Contains(err.Error(), "there is no backup in") {
			t.Errorf("%s is empty: %v", where, err)
		}
		names := []string{Name("c1", made), Name("c1", made.Add(time.Hour)), Name("c-2", made.Add(time.Minute))}
		for i, from := range [][]byte{small, large, small} {
			if about, err := Save(t.Context(), in, names[i], bytes.NewReader(from)); err != nil || about.Index != 7 {
				t.Fatalf("%s: %+v, %v", where, about, err)
			}
		}
		if err := in.Create(t.Context(), "holiday.jpg", strings.NewReader("x")); err != nil {
			t.Fatal(err)
		}
		if _, err := Save(t.Context(), in, Name("c1", made.Add(2*time.Hour)), bytes.NewReader(small[:500])); !errors.Is(err, errDamaged) {
			t.Errorf("%s: a part of a backup was taken: %v", where, err)
		}
		if err := in.Create(t.Context(), Name("c1", made.Add(3*time.Hour)), io.MultiReader(bytes.NewReader(small), failing{})); err == nil {
			t.Errorf("%s: the source failed, and that is a backup", where)
		}
		all, err := List(t.Context(), in)
		if err != nil || len(all) != 3 || all[0].Name != names[1] || all[1].Cluster != "c-2" || all[2].Bytes != int64(len(small)) {
			t.Errorf("%s: %+v, %v", where, all, err)
		}
		if _, name, err := Find(t.Context(), where); err != nil || name != names[1] {
			t.Errorf("the newest in %s: %s, %v", where, name, err)
		}
		one := strings.TrimSuffix(where, "/") + "/" + names[0]
		found, name, err := Find(t.Context(), one)
		if err != nil || name != names[0] {
			t.Fatalf("%s: %s, %v", one, name, err)
		}
		if _, err := Verify(t.Context(), found, name); err != nil {
			t.Error(err)
		}
		if err := in.Remove(t.Context(), names[0]); err != nil {
			t.Error(err)
		}
		if _, err := Verify(t.Context(), found, name); err == nil || errors.Is(err, errDamaged) {
			t.Errorf("it is gone: %v", err)
		}
	}
}

type failing struct{}

func (failing) Read([]byte) (int, error) { return 0, errors.New("the node has gone") }

// A backup may have been given another name, and what is none is said to be none.
func TestAFileOfAnotherName(t *testing.T) {
	path := filepath.Join(t.TempDir(), "before the move")
	for want, b := range map[error][]byte{nil: sample(t, 100), ErrForeign: []byte("a letter")} {
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		in, name, err := Find(t.Context(), path)
		if err == nil {
			_, err = Verify(t.Context(), in, name)
		}
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

// What is wrong with a place is said with the cure, and a key is never part of it.
func TestWrongPlaces(t *testing.T) {
	storage(t)
	for where, want := range map[string]string{
		"":                     "no place",
		"ftp://x/y":            "folder or to s3://",
		"s3://":                "want s3://BUCKET/PREFIX",
		"s3://key:hush@depot/": "keys belong into the environment",
		"s3://nobody/x":        "make the bucket first",
	} {
		_, _, err := Find(t.Context(), where)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: %v, want %q", where, err, want)
		}
	}
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	if _, _, err := Find(t.Context(), "s3://depot"); err == nil || !strings.Contains(err.Error(), "AWS_SECRET_ACCESS_KEY is not the one") {
		t.Errorf("a wrong key: %v", err)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	t.Setenv("HOME", t.TempDir())
	if _, _, err := Find(t.Context(), "s3://depot"); err == nil || !strings.Contains(err.Error(), "set AWS_ACCESS_KEY_ID") {
		t.Errorf("no key: %v", err)
	}
}

func unpacked(t *testing.T, b []byte) []byte {
	t.Helper()
	r, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	out, err := r.DecodeAll(b, nil)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// Every cut and every changed byte is found, and nothing else is taken for a backup.
func TestDamageIsFound(t *testing.T) {
	whole := sample(t, 3000)
	if about, err := Read(bytes.NewReader(whole), ""); err != nil || about.Cluster != "c1" || !about.Time.Equal(made) {
		t.Fatalf("%+v, %v", about, err)
	}
	plain := unpacked(t, whole)
	for i := range whole {
		if _, err := Read(bytes.NewReader(whole[:i]), ""); !errors.Is(err, errDamaged) && !errors.Is(err, ErrForeign) {
			t.Fatalf("cut after %d of %d bytes: %v", i, len(whole), err)
		}
		changed := bytes.Clone(whole)
		changed[i] ^= 0x10
		if _, err := Read(bytes.NewReader(changed), ""); err == nil && !bytes.Equal(unpacked(t, changed), plain) { // zstd has bits without a meaning
			t.Fatalf("byte %d of %d changed, and nobody noticed", i, len(whole))
		}
	}
	newer := bytes.Buffer{}
	w, err := zstd.NewWriter(&newer)
	if err != nil {
		t.Fatal(err)
	}
	_, err = w.Write(bytes.Replace(plain, []byte(`"format": 1`), fmt.Appendf(nil, `"format":%2d`, engine.Level+1), 1))
	if err = errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	for what, b := range map[string][]byte{"nothing": nil, "text": []byte("hello, this is no backup at all"), "a tar archive": plain} {
		if _, err := Read(bytes.NewReader(b), ""); !errors.Is(err, ErrForeign) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, err := Read(&newer, ""); !errors.Is(err, errNewer) {
		t.Errorf("of a newer program: %v", err)
	}
}
