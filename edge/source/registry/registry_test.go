package registry

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"signalbox/internal/certs"
)

type object = map[string]any

func refer(name string) []object { return []object{{"name": name, "subject": name, "version": 1}} }

var schemas = map[string]object{
	"/schemas/ids/1": {"references": refer("Door"), "schema": `{"type": "record", "name": "Bus", "fields": [
		{"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
		{"name": "door", "type": "Door"},
		{"name": "fare", "type": {"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 2}},
		{"name": "n", "type": ["null", "int"]},
		{"name": "raw", "type": "bytes"}]}`},
	"/subjects/Door/versions/1": {"schema": `{"type": "enum", "name": "Door", "symbols": ["SHUT", "OPEN"]}`},
	"/schemas/ids/2": {"schemaType": "PROTOBUF", "references": refer("p.proto"), "schema": `syntax = "proto3";
		import "p.proto"; message A { int32 a = 1; } message B { message C { P p = 1; } }`},
	"/subjects/p.proto/versions/1": {"schemaType": "PROTOBUF", "schema": `syntax = "proto3"; message P { int32 n = 1; }`},
	"/schemas/ids/3":               {"schemaType": "JSON", "schema": "{}"},
	"/schemas/ids/4":               {"schema": `"string"`},
}

func client(t *testing.T, password string) *Client {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, got, _ := r.BasicAuth(); got != "right" {
			http.Error(w, `{"error_code": 401, "message": "Unauthorized"}`, http.StatusUnauthorized)
		} else if schemas[r.URL.Path] == nil {
			http.Error(w, `{"error_code": 40403, "message": "Schema not found"}`, http.StatusNotFound)
		} else {
			_ = json.NewEncoder(w).Encode(schemas[r.URL.Path])
		}
	}))
	t.Cleanup(server.Close)
	c, err := New("http://anna:"+password+"@"+server.Listener.Addr().String(), certs.Files{})
	if err != nil {
		t.Fatal(err)
	}
	for id := range uint32(6) { // so that no result depends on how fast the server is
		<-c.start(t.Context(), id).done
	}
	return c
}

const prefix = "\x00\x00\x00\x00"

func TestFormats(t *testing.T) {
	c := client(t, "right")
	for payload, want := range map[string]string{
		prefix + "\x01\xd0\x0f\x02\x04\x01\x45\x02\x05\x0412": `{"at":"1970-01-01T00:00:01Z","door":"OPEN","fare":3.25,"n":-3,"raw":"3132"}`,
		prefix + "\x02\x00":                         `{"a":0}`,
		prefix + "\x02\x04\x02\x00\x0a\x02\x08\x07": `{"p":{"n":7}}`,
		prefix + "\x03{}":                           "{}",
		"r n=1i":                                    "r n=1i",
	} {
		if got, err := c.JSON(t.Context(), []byte(payload)); string(got) != want {
			t.Errorf("%q: got %s, %v; want %s", payload, got, err, want)
		}
	}
	for key, want := range map[string]string{prefix + "\x04\x06F01": "F01", prefix + "\x05abc": prefix + "\x05abc", `"a"`: `"a"`} {
		if got, err := c.Key(t.Context(), key); got != want {
			t.Errorf("key %q: got %q, %v", key, got, err)
		}
	}
}

func TestOnlyBadRecordsAreGivenUp(t *testing.T) {
	c := client(t, "right")
	for _, payload := range []string{"\x01\xd0", "\x02\x02\x08", "\x04\x00more", "\x05"} {
		if _, err := c.JSON(t.Context(), []byte(prefix+payload)); err == nil || errors.Is(err, ErrUnavailable) {
			t.Errorf("%q: %v", payload, err)
		}
	}
	_, err := client(t, "SESAME").JSON(t.Context(), []byte(prefix+"\x03{}"))
	if !errors.Is(err, ErrUnavailable) || strings.Contains(err.Error(), "SESAME") {
		t.Errorf("a wrong password: %v", err)
	}
}

func TestErrorsRevealNoSecret(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/1") {
			panic(http.ErrAbortHandler)
		}
		http.Error(w, "no route "+r.URL.Path, http.StatusForbidden)
	}))
	defer server.Close()
	c, err := New(server.URL+"/SESAME", certs.Files{})
	if err != nil {
		t.Fatal(err)
	}

	for id := range uint32(2) {
		if _, err := c.fetch(t.Context(), id); !errors.Is(err, ErrUnavailable) || strings.Contains(err.Error(), "SESAME") {
			t.Errorf("schema %d: %v", id, err)
		}
	}
}
