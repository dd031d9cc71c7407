package e2e

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/suite"
	"signalbox/simulator/load"
)

var update = flag.Bool("update", false, "write the answers to new questions, and what is new in the others, into testdata/surface: from the next release on they are promised")

// TestSurface asks whatever people and programs may ask of a released version: see testdata/released/README.md.
func TestSurface(t *testing.T) {
	suite.Part(t, "upgrade")
	t.Parallel()
	s, limit := newSurface(t), time.Minute
	for _, kind := range []struct {
		file string
		ask  func(ctx context.Context, question string) (any, error)
	}{{"commands.txt", s.command}, {"http.txt", s.http}, {"sql.txt", s.sql}, {"mqtt.txt", s.mqtt}} {
		path := filepath.Join("testdata/surface", kind.file)
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		var list strings.Builder
		for line := range strings.Lines(string(text)) {
			question, released, known := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
			var answer []byte
			err := load.Eventually(t.Context(), limit, question, func(ctx context.Context) error {
				got, err := kind.ask(ctx, string(s.move([]byte(question))))
				if err == nil && known {
					err = differs(json.RawMessage(released), got)
				}
				if err == nil {
					answer, err = json.Marshal(got)
				}
				return err
			})
			if err != nil {
				t.Error(err)
				limit, answer = 10*time.Second, []byte(released) // who has waited once has waited long enough
			}
			fmt.Fprintf(&list, "%s\t%s\n", question, answer)
		}
		if *update {
			if err := os.WriteFile(path, []byte(list.String()), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// surface is the stored shop, with devices that send on and on.
type surface struct {
	*story
	at, broker string
	// early has every message from the start. A later subscriber may miss the reason why an alert ended, because the
	// node republishes that state without it.
	early    *watcher
	watchers map[string]*watcher // by filter, since its question was first asked
}

func newSurface(t *testing.T) *surface {
	s := &surface{story: newStory(t), watchers: map[string]*watcher{}}
	s.at, s.broker = string(s.move([]byte("127.0.0.1:24400"))), string(s.move([]byte("127.0.0.1:24401")))
	for _, x := range []step{
		{Unpack: "second.tar.zst", To: "shop"},
		{Run: fmt.Sprintf("echo 'mqtt: {brokers: [\"tcp://%s\"], tables: [shop_now]}' >>shop/core.yaml", s.broker)},
		{Hook: string(s.move([]byte("127.0.0.1:24403")))},
		{Start: "signalbox up shop --broker"},
		{Get: "http://" + string(s.move([]byte("127.0.0.1:24402"))) + "/healthz", Answer: map[string]any{"Broker": true, "Connected": true}},
		{Run: "signalbox apply $OLDPWD/testdata/surface/example.sql $OLDPWD/testdata/surface/example.csv --core " + s.at},
	} {
		if err := s.do(x, patience); err != nil {
			t.Fatal(err)
		}
	}
	s.early = watch(t, "tcp://"+s.broker, "early", "signalbox/#")

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for n := 0; t.Context().Err() == nil; n++ {
			for _, age := range []time.Duration{0, 2 * time.Hour} {
				delivery := fmt.Sprintf(`{"at": %q, "id": "N%d", "freezer": "new%d", "boxes": 2, "kg": 8.5, "note": "recall"}`, time.Now().Add(-age).UTC().Format(time.RFC3339Nano), n, n)
				_ = s.send(step{Send: "shop/delivery", Payload: delivery, To: s.broker}) // the questions notice when nothing comes
			}
			_ = s.send(step{Send: "shop/freezer/F01", Payload: `{"temperature": -18.5, "door_open": false}`, To: s.broker})
			pass(t.Context(), 200*time.Millisecond)
		}
	}()
	t.Cleanup(func() { <-ended })
	return s
}

// command answers the exit status. A command with --help is there when the help is its own and not that of the command above it.
func (s *surface) command(_ context.Context, line string) (any, error) {
	cmd := exec.CommandContext(s.t.Context(), "sh", s.shell(line)...)
	out, err := cmd.Output()
	if cmd.ProcessState == nil {
		return nil, err
	}
	if name, _, _ := strings.Cut(line, " -"); strings.HasSuffix(line, " --help") && !strings.Contains(string(out)+" ", "\n  "+name) {
		return "no such command", nil
	}
	return cmd.ProcessState.ExitCode(), nil
}

// sql answers the type and the values of the first column.
func (s *surface) sql(ctx context.Context, query string) (any, error) {
	got, err := s.ask(ctx, step{Get: "http://" + s.at + "/v1/query", SQL: query})
	if err != nil {
		return nil, err
	}
	var a struct {
		Error   string
		Columns []struct{ Type string }
		Rows    [][]any
	}
	text, err := json.Marshal(got)
	if err == nil {
		err = decodeNumbers(text, &a)
	}
	if err != nil || a.Error != "" {
		return a.Error, err
	}
	answer := []any{a.Columns[0].Type}
	for _, r := range a.Rows {
		answer = append(answer, r[0])
	}
	return answer, nil
}

// http answers the status, and the shape of a body that is JSON. A question is METHOD PATH BODY, or FILE=TEXT for a form with a file.
func (s *surface) http(ctx context.Context, question string) (any, error) {
	method, rest, _ := strings.Cut(question, " ")
	path, text, _ := strings.Cut(rest, " ")
	if !strings.HasPrefix(path, "http") {
		path = "http://" + s.at + path
	}
	body, kind := bytes.NewBufferString(text), "application/json"
	if file, content, ok := strings.Cut(text, "="); ok && text[0] != '{' {
		body.Reset()
		form := multipart.NewWriter(body)
		part, err := form.CreateFormFile(file, file)
		if err != nil {
			return nil, err
		}
		fmt.Fprint(part, content)
		kind = form.FormDataContentType()
		if err := form.Close(); err != nil {
			return nil, err
		}
	}
	r, err := http.NewRequestWithContext(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", kind)
	a, err := sendAsLocalAdmin(r)
	if err != nil {
		return nil, err
	}
	defer a.Body.Close()
	kind, _, _ = strings.Cut(a.Header.Get("Content-Type"), ";")
	answer := map[string]any{"status": a.StatusCode, "type": kind}
	switch kind {
	case "application/json":
		var v any
		err = json.NewDecoder(a.Body).Decode(&v)
		answer["body"] = shape(v, nil)
	case "text/event-stream":
		answer["body"], err = emitted(a.Body)
	case "text/plain":
		var text []byte
		if text, err = io.ReadAll(a.Body); strings.HasSuffix(path, "/metrics") {
			answer["body"] = metrics(string(text))
		}
	}
	return answer, err
}

// emitted are the shapes of the events for a page, by kind, as soon as there was one of each.
func emitted(r io.Reader) (map[string]any, error) {
	seen, kind := map[string]any{}, ""
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 1<<20)
	for (seen["alert"] == nil || seen["change"] == nil) && lines.Scan() {
		name, value, _ := strings.Cut(lines.Text(), ": ")
		switch name {
		case "event":
			kind = value
		case "data":
			var v any
			if err := json.Unmarshal([]byte(value), &v); err != nil {
				return nil, err
			}
			seen[kind] = shape(v, seen[kind])
		}
	}
	return seen, lines.Err()
}

var series = regexp.MustCompile(`(?m)^# TYPE (signalbox\w+) (\w+)$`)

// metrics are the types of all series, and their labels.
func metrics(text string) map[string]any {
	out := map[string]any{}
	for _, m := range series.FindAllStringSubmatch(text, -1) {
		labels := map[string]any{m[2]: "type"}
		for _, set := range regexp.MustCompile(`(?m)^`+m[1]+`(?:_bucket|_sum|_count)?\{(.*)\} `).FindAllStringSubmatch(text, -1) {
			for _, l := range regexp.MustCompile(`(\w+)="`).FindAllStringSubmatch(set[1], -1) {
				labels[l[1]] = "label"
			}
		}
		out[m[1]] = labels
	}
	return out
}

// mqtt answers the shape of what comes on topics, and whether who subscribes late gets it, too.
func (s *surface) mqtt(_ context.Context, filter string) (any, error) {
	w := s.watchers[filter]
	if w == nil {
		w = watch(s.t, "tcp://"+s.broker, filter, filter)
		s.watchers[filter] = w
	}
	answer := map[string]any{}
	for _, m := range slices.Concat(s.early.all(), w.all()) {
		if !strings.HasPrefix(m.topic, strings.TrimSuffix(filter, "#")) {
			continue
		}
		var v any
		if err := json.Unmarshal(m.payload, &v); err != nil {
			return nil, err
		}
		answer["payload"] = shape(v, answer["payload"])
		if m.retained {
			answer["retained"] = true
		}
	}
	if len(answer) == 0 {
		return nil, errors.New("nothing has come")
	}
	return answer, nil
}

// named are objects whose keys are names that users gave.
var named = []string{"by", "labels", "annotations", "row", "rejected"}

// shape writes types in place of values, and adds those of another value of the same kind. A list has the shape of all its elements.
func shape(v, other any) any {
	switch v := v.(type) {
	case nil:
		return other
	case map[string]any:
		out, _ := other.(map[string]any)
		if out == nil {
			out = map[string]any{}
		}
		for k, x := range v {
			if _, isObject := x.(map[string]any); isObject && slices.Contains(named, k) {
				x = map[string]any{}
			}
			if x = shape(x, out[k]); x != nil {
				out[k] = x
			}
		}
		return out
	case []any:
		all, _ := other.([]any)
		for _, x := range v {
			if len(all) == 0 {
				all = []any{nil}
			}
			all[0] = shape(x, all[0])
		}
		if all == nil {
			all = []any{}
		}
		return all
	case string:
		return "text"
	case bool:
		return "yes or no"
	}
	return "number"
}
