package central

import (
	"bytes"
	"compress/zlib"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"signalbox/edge/decode"
	"signalbox/edge/wire"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestTheCoreSetsNothingLocal(t *testing.T) {
	file := t.TempDir() + "/local.proto"
	must(0, os.WriteFile(file, []byte(`syntax = "proto3"; message Local { int32 n = 1; }`), 0o600))
	const mapping = "mappings: [{topic: t, stream: s, format: protobuf, columns: [{name: n, from: $.n}], %s}]"
	must(Parse("v", fmt.Sprintf(mapping, "schema_text: 'message M { optional int32 n = 1; }'")))
	t.Chdir(strings.TrimSuffix(file, "local.proto"))
	for _, text := range []string{
		"data_dir: x", "core: [x]", "http: x", "mqtt: {password: x}", "sources: []", "tls: {}", "alert_prefix: x", "heartbeat: 0s",
		fmt.Sprintf(mapping, "schema: local.proto"),
		fmt.Sprintf(mapping, `schema_text: 'import "local.proto"; message M { optional Local n = 1; }'`),
	} {
		if _, err := Parse("v", text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

func TestTrial(t *testing.T) {
	const running = `mappings:
  - {topic: lines}
  - {topic: "bus/{id}", format: json, stream: bus, columns: [{name: a, from: $.a}, {name: b, from: $.b}]}`
	dir, mappings := t.TempDir(), must(Parse("v", running)).Mappings
	samples, decoder := must(OpenSamples(dir)), must(decode.New(mappings))
	add := func(topic, payload string) {
		samples.Add(decoder, decode.Message{Topic: topic, Payload: []byte(payload), Received: 1.8e18})
	}
	check := func(from, to, want string) {
		t.Helper()
		next := must(Parse("v", strings.Replace(running, from, to, 1)))
		if err := samples.Trial(mappings, next.Mappings, next.SkipTrial); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s instead of %s: %v", to, from, err)
		}
	}
	add("lines", "door n=1")
	add("bus/1", `{"a": "x", "b": "y"}`)
	add("bus/1", `{"a": "x"}`)
	must(0, samples.Save())
	samples = must(OpenSamples(dir))

	const passes = "<nil>"
	check("bus/{id}", "buss/{id}", "on bus/1 would give no readings of bus (no mapping has this topic)")
	check("$.b", "$.c", "no values of bus.b")
	check("$.b", "$.b, type: BIGINT", "no values of bus.b")
	check("json", "cbor", "no readings of bus")
	check("- {topic: lines}", "", "no readings of door")
	check("mappings:\n  - {topic: lines}", "skip_trial: [lines]\nmappings:", passes)
	check("name: b", "name: renamed", passes)
	check("stream: bus", "stream: renamed", passes)
	for range samplesPerPattern { // new firmware
		add("bus/1", `{"a": "x", "c": "y"}`)
	}
	check("$.b", "$.c", passes)
}

func TestStoreRemembersTrials(t *testing.T) {
	dir := t.TempDir()
	reopen := func() *Store { return must(OpenStore(dir)) }
	fail, pass := func() error { return errors.New("typo") }, func() error { return nil }
	must(0, reopen().Commit("v1", "linger: 1s"))
	must(0, reopen().Commit("v2", "linger: 2s"))
	if reopen().Admit("v1", fail) != nil {
		t.Error("a rollback is refused")
	}
	if reopen().Admit("v3", fail) == nil || reopen().Admit("v3", pass) == nil || reopen().Version != "v2" {
		t.Errorf("a refused version gets another chance: %+v", reopen())
	}
	path := reopen().path
	must(0, os.WriteFile(path, bytes.Replace(must(os.ReadFile(path)), []byte("2s"), []byte("3s"), 1), 0o600))
	if s, err := OpenStore(dir); err == nil || s.Version != "" {
		t.Errorf("a flipped bit: %+v", s)
	}
}

func TestDownloadResumes(t *testing.T) {
	body := make([]byte, 10*wire.ChunkBytes)
	must(rand.NewChaCha8([32]byte{}).Read(body))
	var compressed bytes.Buffer
	w := zlib.NewWriter(&compressed)
	must(w.Write(body))
	must(0, w.Close())
	var d Download
	for range 11 { // connections that each last for one chunk
		d.Take(&wire.Chunk{Version: "v", Size: compressed.Len()})
		f := d.Next()
		rest := compressed.Bytes()[f.Offset:]
		chunk := &wire.Chunk{Fetch: *f, Size: compressed.Len(), Data: rest[:min(len(rest), wire.ChunkBytes)]}
		d.Take(chunk)
		d.Take(chunk)
		d.Next() // is lost
	}
	if !d.Complete() || !bytes.Equal(must(d.Body()), body) {
		t.Error("the body differs")
	}
}

func TestTrialKeepsTheTimestamp(t *testing.T) {
	mappings := func(keys string) []decode.Mapping {
		text := "mappings: [{topic: t, format: json, columns: [{name: a, from: $.a}], " + keys + "}]"
		return must(Parse("v", text)).Mappings
	}
	running, samples := mappings("stream: s, time: {from: $.at}"), must(OpenSamples(t.TempDir()))
	for _, payload := range []string{`{"a": "x", "at": 1799999980, "sent": 1799999999}`, `{"a": "no clock"}`} {
		samples.Add(must(decode.New(running)), decode.Message{Topic: "t", Payload: []byte(payload), Received: 1.8e18})
	}
	for keys, refused := range map[string]bool{
		"stream: s, time: {from: $.At}":              true,
		"stream: s, time: {from: $.a}":               true,
		"stream: s":                                  true,
		"stream: renamed, time: {from: $.At}":        true,
		"stream: renamed, time: {from: $.at}":        false,
		"stream: s, time: {from: $.sent}":            false,
		"stream: s, time: {from: $.at, clock: keep}": false,
		"stream: s, time: {from: received}":          false,
	} {
		err := samples.Trial(running, mappings(keys), nil)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "device's timestamp") {
			t.Errorf("%s: %v", keys, err)
		}
	}
}

func TestRepeatedArrivesAsAnExtensionAndPassesTheTrial(t *testing.T) {
	const running = "mappings: [{topic: other}, {topic: lines}]\n"
	before := must(Parse("v1", running)).Mappings
	after := must(Parse("v2", wire.Extensions{Repeated: map[int]string{1: "received"}}.AppendTo(running))).Mappings
	if after[0].Time.Repeated != "" || after[1].Time.Repeated != "received" {
		t.Fatalf("%+v", after)
	}
	samples, decoder := must(OpenSamples(t.TempDir())), must(decode.New(before))
	for n := range int64(samplesPerPattern) { // the clock is stuck during the rollout
		line := fmt.Appendf(nil, "door n=%d 1799999000000000000", n)
		samples.Add(decoder, decode.Message{Topic: "lines", Payload: line, Received: 1.8e18 + n*1e9})
	}
	if err := samples.Trial(before, after, nil); err != nil {
		t.Error(err)
	}
}

func TestEmptyArrivesAsAnExtension(t *testing.T) {
	const text = `mappings: [{topic: a}, {topic: "b/{id}", columns: [{name: id, from: "{id}"}]}]`
	c := must(Parse("v1", wire.Extensions{Empty: map[string]string{"1.0": "reject"}}.AppendTo(text)))
	if got := c.Mappings[1].Columns[0].Empty; got != "reject" {
		t.Errorf("empty is %q", got)
	}
}
