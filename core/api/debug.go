package api

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"runtime/pprof"
	"strings"
	"time"

	"signalbox/internal/conceal"
)

// DebugPath answers with a zip archive for a bug report.
const DebugPath = "/v1/debug"

// cpuProfileFor is how long the CPU profile records.
const cpuProfileFor = 5 * time.Second

// receiverAnswer matches, within a JSON string, the response that a receiver of alerts sent after its status. That
// response may quote the request. In "it answered 403 bad key abc", group 1 is "it answered 403 ", which is kept.
var receiverAnswer = regexp.MustCompile(`(it answered (?:\d{3} )?|login page of a network: )(?:\\.|[^"\\\n])*`)

// redacted hides the responses of receivers, and keeps only the scheme and the host of each URL. Secret settings are
// never printed, but a URL in an address or an error may have a secret in its user, path or query.
func redacted(content []byte) []byte {
	content = receiverAnswer.ReplaceAll(content, []byte("${1}"+conceal.Placeholder))
	return []byte(conceal.URLs(string(content)))
}

// debug serves the archive for a bug report. It also works on a node without a leader. A part that fails is replaced by
// its error.
func (s *Server) debug(w http.ResponseWriter, r *http.Request) (any, error) {
	asJSON := func(w io.Writer, v any) error {
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		return e.Encode(v)
	}
	parts := []struct {
		name  string
		write func(io.Writer) error
	}{
		{"goroutines.txt", func(w io.Writer) error { return pprof.Lookup("goroutine").WriteTo(w, 1) }}, // level 1 omits arguments
		{"heap.pprof", pprof.WriteHeapProfile},
		{"cpu.pprof", func(w io.Writer) error { return profileCPU(r.Context(), w) }},
		{"status.json", func(w io.Writer) error { return asJSON(w, s.Status()) }},
		{"conditions.json", func(w io.Writer) error { return asJSON(w, append([]Condition{}, s.Debug.Conditions()...)) }},
		{"settings.yaml", func(w io.Writer) error { _, err := io.WriteString(w, s.Debug.Settings); return err }},
		{"metrics.txt", s.Debug.Metrics},
	}

	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for _, p := range parts {
		content, err := captureWithTimeout(p.write)
		if err != nil {
			p.name += ".error"
			content = []byte(err.Error())
		}
		if !strings.HasSuffix(p.name, ".pprof") {
			content = redacted(content)
		}

		file, err := archive.CreateHeader(&zip.FileHeader{Name: p.name, Method: zip.Deflate, Modified: time.Now()})
		if err == nil {
			_, err = file.Write(content)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := archive.Close(); err != nil {
		return nil, err
	}

	w.Header().Set("Content-Type", "application/zip")
	_, _ = out.WriteTo(&streamWriter{w: w, begun: true}) // the client notices a truncated archive
	return nil, nil
}

// DebugSources supplies the parts of a bug report that no other route needs.
type DebugSources struct {
	Settings   string // without secrets
	Conditions func() []Condition
	Metrics    func(io.Writer) error
}

// debugPartTimeout keeps a stuck state machine from withholding the profiles that would explain it.
const debugPartTimeout = 30 * time.Second

// captureWithTimeout returns what write produces. It fails if write panics or takes longer than debugPartTimeout.
func captureWithTimeout(write func(io.Writer) error) ([]byte, error) {
	var content bytes.Buffer
	done := make(chan error, 1)
	go func() {
		defer func() {
			if recover() != nil {
				done <- errors.New("it failed with a panic")
			}
		}()
		done <- write(&content)
	}()

	select {
	case err := <-done:
		return content.Bytes(), err
	case <-time.After(debugPartTimeout):
		return nil, fmt.Errorf("no answer within %s", debugPartTimeout)
	}
}

func profileCPU(ctx context.Context, w io.Writer) error {
	if err := pprof.StartCPUProfile(w); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	select {
	case <-time.After(cpuProfileFor):
	case <-ctx.Done():
	}
	return ctx.Err()
}
