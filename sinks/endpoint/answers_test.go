package endpoint

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

const signIn = "<!DOCTYPE html>\n<html><title>Sign in</title></html>"

func points(index uint64, rows ...string) sinks.Batch {
	b := events(ddl.LineProtocol, index, rows...)
	b.Table.Point = ddl.Point{Time: "time", Tags: []string{"van"}}
	return b
}

func asPayloads(b sinks.Batch, areEvents bool) sinks.Batch {
	b.Table.Destinations.Payload = "event"
	b.Table.Destinations.Endpoint.Late = areEvents
	return b
}

// fate says what a write has done with its rows.
func fate(err error) string {
	if rows, ok := errors.AsType[sinks.Refusals](err); ok {
		var numbers []int
		for _, r := range rows {
			numbers = append(numbers, r.Row)
		}
		return fmt.Sprint("refused ", numbers)
	}

	_, isHeld := sinks.FailedTable(err)
	waiting, waits := errors.AsType[sinks.Waiting](err)
	switch {
	case err == nil:
		return "delivered"
	case waits && waiting[0].SetAside:
		return "set aside"
	case waits:
		return "lane waits"
	case isHeld:
		return "table waits"
	}
	return "endpoint waits"
}

func TestWhatAnAnswerMeans(t *testing.T) {
	bulk := func(first, second int) string {
		return fmt.Sprintf(`{"took":3,"errors":true,"items":[{"index":{"status":%d}},{"create":{"status":%d}}]}`, first, second)
	}
	two := events(ddl.JSONArray, 1, "a:1", "a:2")
	one := events(ddl.JSONObject, 1, "a:1")

	for _, c := range []struct {
		batch    sinks.Batch
		declared Options
		status   int
		body     string
		want     string
	}{
		{batch: one, status: 200, body: signIn, want: "table waits"},
		{batch: one, status: 200, body: "<p>Thanks</p>", want: "delivered"},
		{batch: one, status: 200, body: signIn, declared: Options{SuccessStatuses: []int{200}}, want: "delivered"},
		{batch: one, status: 400, body: signIn, want: "set aside"},
		{batch: one, status: 400, declared: Options{SkipStatuses: []int{400}}, want: "refused [0]"},
		{batch: one, status: 409, declared: Options{SuccessStatuses: []int{201, 409}}, want: "delivered"},
		{batch: one, status: 200, declared: Options{SuccessStatuses: []int{201}}, want: "set aside"},
		{batch: one, status: 200, body: `{"ok":true}`, declared: Options{SuccessBody: `"ok":\s*true`}, want: "delivered"},
		{batch: one, status: 200, body: `{"ok":false}`, declared: Options{SuccessBody: `"ok":\s*true`}, want: "set aside"},

		{batch: two, status: 200, body: bulk(201, 400), want: "refused [1]"},
		{batch: two, status: 200, body: bulk(201, 429), want: "lane waits"},
		{batch: two, status: 200, body: bulk(403, 403), want: "lane waits"},
		{batch: asPayloads(two, true), status: 200, body: bulk(409, 201), want: "refused [0]"},
		{batch: two, status: 200, body: bulk(409, 201), declared: Options{SuccessStatuses: []int{200, 409}}, want: "delivered"},
		{batch: two, status: 207, body: `[{"status":422},{"status":201}]`, want: "refused [0]"},
		{batch: two, status: 207, body: `{"results":[{"code":201}]}`, want: "delivered"},
		{batch: two, status: 207, body: `<multistatus/>`, want: "set aside"},
		{batch: one, status: 200, body: `{"errors":[{"message":"no such van"}]}`, want: "set aside"},
		{batch: one, status: 200, body: `{"errors":[],"data":{}}`, want: "delivered"},
		{batch: two, status: 201, body: `[{"status":500},{"status":404}]`, want: "delivered"}, // an echo of the rows
		{batch: asPayloads(events(ddl.JSONObject, 1, `a:{"errors":[7]}`), true), status: 201, body: `{"errors":[7]}`, want: "delivered"},
		{batch: asPayloads(events(ddl.JSONObject, 1, `a:{"errors":true}`), true), status: 201, body: `{"errors":true}`, want: "delivered"},
		{batch: asPayloads(events(ddl.JSONObject, 1, `a:{"errors":7}`), true), status: 200, body: `{"errors":["full"]}`, want: "refused [0]"},
		{batch: events(ddl.JSONObject, 1, "a:errors"), status: 200, body: `{"errors":["no such van"]}`, want: "set aside"},
		{batch: events(ddl.JSONObject, 1, "a:errors"), status: 200, body: `{"errors":true}`, want: "set aside"},

		{batch: points(1, "a:1"), status: 200, body: "OK", want: "delivered"},
		{batch: points(1, "a:1"), status: 200, body: signIn, want: "table waits"},
		{batch: points(1, "a:1"), status: 200, body: `{"write": "/api/v2/write"}`, want: "table waits"},
	} {
		r := newReceiver(t)
		r.answers(func(*call, http.Header) (int, string) { return c.status, c.body })
		c.declared.URL = r.URL
		if err := write(t, open(t, c.declared), c.batch); fate(err) != c.want {
			t.Errorf("%d %s: got %s, want %s: %v", c.status, c.body, fate(err), c.want, err)
		}
	}
}

func TestA303IsNoDeliveryWhileItsTargetIsUnavailable(t *testing.T) {
	for status, want := range map[int]string{502: "endpoint waits", 503: "endpoint waits", 403: "table waits", 404: "delivered", 501: "delivered"} {
		r := newReceiver(t)
		r.answers(func(c *call, head http.Header) (int, string) {
			if c.body == "" {
				return status, signIn
			}
			head.Set("Location", "/elsewhere")
			return http.StatusSeeOther, ""
		})

		if err := write(t, open(t, Options{URL: r.URL}), events(ddl.JSONObject, 1, "a:1")); fate(err) != want {
			t.Errorf("%d: got %s, want %s: %v", status, fate(err), want, err)
		}
	}
}

func TestAPayloadIsRepeatedAfterA2xxOnlyIfTheDeclaredSuccessSaysSo(t *testing.T) {
	for declared, want := range map[string]string{"": "on|off refused [0]", "^$": "on|on|off delivered"} {
		r := newReceiver(t)
		r.answers(func(*call, http.Header) (int, string) { return http.StatusOK, signIn })
		s := open(t, Options{URL: r.URL, SuccessBody: declared})
		b := asPayloads(events(ddl.JSONObject, 1, "a:on", "a:off"), false)
		if err := write(t, s, b); fate(err) != "table waits" {
			t.Fatal(err)
		}

		r.answers(nil)
		err := write(t, s, b)
		if got := r.taken() + " " + fate(err); got != want {
			t.Errorf("success_body %q: got %q, want %q", declared, got, want)
		}
	}
}

func TestASetAsideCommandNeverFollowsANewerOne(t *testing.T) {
	for areEvents, want := range map[bool]string{false: "off refused [0]", true: "off|on delivered"} {
		r := newReceiver(t)
		r.answers(func(*call, http.Header) (int, string) {
			if len(r.calls) == 0 {
				return http.StatusBadRequest, ""
			}
			return http.StatusOK, ""
		})

		err := write(t, open(t, Options{URL: r.URL}), asPayloads(events(ddl.JSONObject, 1, "a:on", "a:off"), areEvents))
		if got := r.taken() + " " + fate(err); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestACommandDoesNotPassAFailedOneOfAnotherTableWithinAWrite(t *testing.T) {
	for _, status := range []int{http.StatusBadRequest, http.StatusInternalServerError} {
		r := newReceiver(t)
		r.answers(func(*call, http.Header) (int, string) {
			if len(r.calls) == 0 {
				return status, ""
			}
			return http.StatusOK, ""
		})

		off := command(2, "a:off")
		off.Table.Name = "other"
		err := write(t, open(t, Options{URL: r.URL + "/{van}"}), command(1, "a:on"), off)
		if waiting, _ := errors.AsType[sinks.Waiting](err); len(waiting) != 2 || r.taken() != "" {
			t.Errorf("after %d: %+v", status, waiting)
		}
	}
}

func TestWhatNginxAnswers(t *testing.T) {
	suite.Part(t, "nginx")
	addr := devservices.Nginx(t, `absolute_redirect off;
		location = /login { return 200 "<!DOCTYPE html><html>Sign in</html>"; }
		location = /result { return 200 "{}"; }
		location = /ok { return 200 "OK"; }
		location = /stored { return 303 /result; }
		location = /gateway { return 303 /login; }
		location = /certificate { return 400; }`)

	for path, want := range map[string]string{"/login": "table waits", "/ok": "delivered", "/stored": "delivered",
		"/gateway": "table waits", "/certificate": "set aside"} {
		for _, b := range []sinks.Batch{events(ddl.JSONArray, 1, "a:1", "a:2"), points(1, "a:1", "b:2")} {
			if err := write(t, open(t, Options{URL: "http://" + addr + path}), b); fate(err) != want {
				t.Errorf("%s: got %s, want %s: %v", path, fate(err), want, err)
			}
		}
	}
}

func TestInfluxDBGetsExactTimesAndLosesNothingToAWrongURL(t *testing.T) {
	suite.Part(t, "influxdb")
	influx := devservices.InfluxDB(t)
	influx.Query("", "CREATE DATABASE fleet")
	file := filepath.Join(t.TempDir(), "url")
	b := []sinks.Batch{points(7, "a:door\nopen"), points(8, "b:closed")}

	renew(t, file, influx.URL+"/write?precision=s")
	s := open(t, Options{URL: "file:" + file})
	if err := write(t, s, b...); fate(err) != "set aside" {
		t.Fatalf("without a database: %v", err)
	}

	renew(t, file, influx.URL+"/write?precision=s&db=fleet")
	if err := write(t, s, b...); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(influx.Query("fleet", "SELECT event FROM events")); got != `[[7000000 door\nopen] [8000000 closed]]` {
		t.Errorf("got %s", got)
	}
}

func renew(t *testing.T, file, secret string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestASecretInAFileIsReadAgain(t *testing.T) {
	r := newReceiver(t)
	r.answers(func(c *call, _ http.Header) (int, string) {
		return http.StatusUnauthorized, c.header.Get("Authorization")
	})
	file := filepath.Join(t.TempDir(), "token")
	renew(t, file, "s3cr3t-one")
	s := open(t, Options{URL: r.URL, Headers: map[string]string{"Authorization": "Bearer ${file:" + file + "}"}})

	renew(t, file, "s3cr3t-two")
	err := write(t, s, events(ddl.JSONObject, 1, "a:1"))
	if got := r.take()[0].header.Get("Authorization"); got != "Bearer s3cr3t-two" || strings.Contains(err.Error(), "s3cr3t") {
		t.Errorf("got %q: %v", got, err)
	}
}

func TestMetadataFieldsCanBeLeftOut(t *testing.T) {
	r := newReceiver(t)
	b := events(ddl.JSONLines, 7, "a:open", "b:gone")
	b.Deleted[1] = true
	if err := write(t, open(t, Options{URL: r.URL, OmitFields: []string{"_id", "_index", "_deleted"}}), b); err != nil {
		t.Fatal(err)
	}

	const want = `{"_revision":1,"time":"1970-01-01T00:00:07.000000Z","van":"a","event":"open"}` + "\n"
	if got := r.take()[0].body; got != want {
		t.Errorf("got %s", got)
	}
}
