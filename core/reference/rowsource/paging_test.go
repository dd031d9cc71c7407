package rowsource

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/engine/column"
)

// servePages answers each URI with a text: header lines, an empty line, and the body. @ stands for the server's URL.
func servePages(t *testing.T, pages map[string]string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page, exists := pages[r.URL.RequestURI()]
		if !exists {
			http.NotFound(w, r)
			return
		}

		head, body, hasHead := strings.Cut(strings.ReplaceAll(page, "@/", "http://"+r.Host+"/"), "\n\n")
		if !hasHead {
			head, body = "", head
		}
		status := http.StatusOK
		for line := range strings.Lines(head) {
			if name, value, _ := strings.Cut(strings.TrimSpace(line), ": "); name == "Status" {
				_, _ = fmt.Sscan(value, &status)
			} else {
				w.Header().Add(name, value)
			}
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestHTTPReadsTheWholeAnswerOrFails(t *testing.T) {
	const a, b, both = `[{"id": "a", "n": 1}]`, `[{"id": "b", "n": 2}]`, "a|1|b|2"
	const next = "Link: <@/2>; rel=\"next\"\n\n"
	features := func(fields, row string) string {
		return `{"type": "FeatureCollection", ` + fields + `"features": [{"type": "Feature", "geometry": null, "properties": ` +
			strings.Trim(row, "[]") + `}]}`
	}

	for _, c := range []struct{ first, second, rows, want string }{
		{first: next + a, second: b, want: both},
		{first: "Link: </9>; title=\"x, rel=next\"; rel=last, </2>; rel=\"prefetch NEXT\"\n\n" + a, second: b, want: both},
		{first: next + "id,n\na,1", second: "n;id\n2;b", want: both},
		{first: next + a, second: `[{"id": "b"}]`, want: "a|1|b|NULL"},
		{first: next + a, second: "[]", want: "a|1"},
		{first: next + "id,n\na,\"1,000\"", second: "id,n\nb,2.0", want: "a|1000|b|2"},
		{first: next + "id,n\na,1", second: "id\nb", want: "error: no column n"},
		{first: next + a, second: "Status: 500\n\n", want: "error: page 2: the server answers 500"},
		{first: next + a, second: next + b, want: "error: links back"},
		{first: next + a, second: "[" + strings.Repeat(`{"id": "b"},`, 4999) + "{}]", want: "error: more than 5000 rows"},
		{first: "Link: <http://127.0.0.1:1/2?key=s3cret>; rel=next\n\n" + a, want: "error: another origin"},

		{first: "X-Total-Count: 2\n\n" + a, want: "error: total of 2 rows, but has sent 1"},
		{first: "X-Total: 2\n" + next + a, second: b, want: both},
		{first: "Content-Range: items 0-0/4\n\n" + a, want: "error: total of 4"},
		{first: "Status: 206\nContent-Range: 0-0/4\n\n" + a, want: "error: a part of its 4 rows"},
		{first: "Content-Range: bytes 0-20/21\n\n" + a, want: "a|1"},

		{first: `{"count": 2, "next": "@/2", "previous": null, "results": ` + a + `}`,
			second: `{"count": 2, "next": null, "results": ` + b + `}`, want: both},
		{first: `{"@odata.context": "x", "@odata.nextLink": "@/2", "value": ` + a + `}`, second: `{"value": ` + b + `}`, want: both},
		{first: `{"total": 1, "next": "/2", "records": ` + a + `}`, second: `{"total": 1, "next": "/3", "records": []}`, want: "a|1"},
		{first: `{"total": 1, "next": "/2", "records": []}`, second: `{"total": 1, "records": ` + a + `}`, want: "a|1"},
		{first: `{"orders": []}`, want: ""},
		{first: `{"@odata.count": 2, "value": ` + a + `}`, want: "error: total of 2"},
		{first: `{"next": "c2VjcmV0", "results": ` + a + `}`, want: "error: announces a next page"},
		{first: `{"page": 1, "results": ` + a + `}`, want: "error: other kinds of paging are not"},
		{first: `{"a": ` + a + `, "b": ` + b + `}`, want: "error: as in rows: data.items"},
		{first: `{"id": "a", "n": 1, "parts": ` + b + `}`, want: "a|1"},

		{first: `{"ok": true, "data": {"items": ` + a + `}}`, rows: "data.items", want: "a|1"},
		{first: `{"data": {"total": 2, "items": ` + a + `}}`, rows: "data.items", want: "error: total of 2"},
		{first: `{"has_more": true, "data": ` + a + `}`, rows: "data", want: "error: has_more announces"},
		{first: `{"data": {"rows": ` + a + `}}`, rows: "data.items", want: "error: the fields rows"},
		{first: `{"links": {"next": "@/2"}, "meta": {"total": 2}, "data": ` + a + `}`,
			second: `{"links": {"next": null}, "data": ` + b + `}`, rows: "data", want: both},
		{first: `{"meta": {"pagination": {"total": 2}}, "data": ` + a + `}`, rows: "data", want: "error: total of 2"},
		{first: `{"paging": {"next": {"after": "a"}}, "data": ` + a + `}`, rows: "data", want: "error: next announces"},
		{first: `{"invoice": {"total": 99}, "data": ` + a + `}`, rows: "data", want: "a|1"},
		{first: a, rows: "data", want: "error: not one JSON object"},

		{first: `{"odata.metadata": "x", "odata.nextLink": "@/2", "value": ` + a + `}`, second: `{"value": ` + b + `}`, want: both},
		{first: `{"@iot.nextLink": "@/2", "value": ` + a + `}`, second: `{"value": ` + b + `}`, rows: "value", want: both},
		{first: `{"hydra:view": {"hydra:next": "/2"}, "hydra:member": ` + a + `}`,
			second: `{"hydra:member": ` + b + `}`, rows: "hydra:member", want: both},
		{first: `{"hasMore": true, "links": [{"rel": "self", "href": "/"}, {"rel": "next", "href": "/2"}], "items": ` + a + `}`,
			second: `{"hasMore": false, "items": ` + b + `}`, rows: "items", want: both},
		{first: `{"offset": "itr1/rec2", "records": ` + a + `}`, rows: "records", want: "error: offset announces"},
		{first: `{"offset": "1700000000.123", "records": ` + a + `}`, rows: "records", want: "error: offset announces"},
		{first: `{"offset": 0, "meta": {"offset": "0"}, "next_update": "soon", "data": ` + a + `}`, rows: "data", want: "a|1"},
		{first: `{"offset": -3600, "meta": {"offset": "+01:00"}, "data": ` + a + `}`, rows: "data", want: "a|1"},
		{first: `{"next_page": 0, "has_more": 0, "data": ` + a + `}`, rows: "data", want: "a|1"},
		{first: `{"@odata.nextLink": "/2?$filter=n gt 0", "value": ` + a + `}`, second: `{"value": ` + b + `}`, want: both},
		{first: `{"pagination": {"hasNextPage": true}, "data": ` + a + `}`, rows: "data", want: "error: hasNextPage announces"},
		{first: `{"response_metadata": {"next_cursor": "x"}, "data": ` + a + `}`, rows: "data", want: "error: first_page"},
		{first: `{"@context": "$metadata#t", "@count": 2, "@nextLink": "@/2", "value": ` + a + `}`, second: `{"value": ` + b + `}`, want: both},
		{first: `{"@count": 2, "value": ` + a + `}`, want: "error: total of 2"},
		{first: `{"@odata.context": "@/v4/$metadata#t", "@odata.nextLink": "2", "value": ` + a + `}`, want: "a|1|c|3"},
		{first: `{"_links": {"next": {"href": "@/2"}}, "data": ` + a + `}`, second: `{"data": ` + b + `}`, rows: "data", want: both},
		{first: `{"@context": "http://inner/$metadata#t", "@nextLink": "2", "value": ` + a + `}`, second: `{"value": ` + b + `}`, want: both},
		{first: `{"@context": "$metadata#t", "@nextLink": "?skip=1", "value": ` + a + `}`, second: `{"value": ` + b + `}`, want: both},
		{first: `{"_links": {"next": {"href": "@/2{?sort}{&x,y}", "templated": true}}, "data": ` + a + `}`,
			second: `{"data": ` + b + `}`, rows: "data", want: both},
		{first: `{"_links": {"next": {"href": null}}, "data": ` + a + `}`, rows: "data", want: "a|1"},
		{first: `{"incomplete_results": true, "total_count": 1, "data": ` + a + `}`, rows: "data", want: "error: has left rows out"},
		{first: `{"incomplete_results": false, "truncated": false, "last": true, "total_pages": 1, "data": ` + a + `}`, rows: "data", want: "a|1"},
		{first: `{"truncated": true, "data": ` + a + `}`, rows: "data", want: "error: truncated announces"},
		{first: `{"last": false, "data": ` + a + `}`, rows: "data", want: "error: last announces"},
		{first: `{"meta": {"total_pages": 2}, "data": ` + a + `}`, rows: "data", want: "error: states 2 pages"},
		{first: "X-Total-Pages: 2\n\n" + a, want: "error: states 2 pages"},
		{first: `{"next_cursor": "/2", "data": ` + a + `}`, second: `{"data": []}`, rows: "data", want: "error: next_cursor announces"},
		{first: "Link: </2>; rel=next; anchor=\"/other\"\n\n" + a, second: b, want: "a|1"},
		{first: "Link: </2>; rel=prev; rel=next\n\n" + a, second: b, want: "a|1"},
		{first: features(`"links": [{"rel": "next", "href": "@/2"}],`, a), second: features("", b), want: both},
		{first: features(`"links": [{"rel": "next", "href": "@/2"}],`, a), second: `{"type": "FeatureCollection", "features": []}`,
			want: "a|1"},
		{first: features(`"properties": {"exceededTransferLimit": true},`, a), want: "error: exceededTransferLimit announces"},
		{first: features(`"exceededTransferLimit": true,`, a), want: "error: exceededTransferLimit announces"},
		{first: features(`"exceededTransferLimit": false, "numberMatched": "unknown", "properties": {"total": 9},`, a), want: "a|1"},
		{first: features(`"numberMatched": 2,`, a), want: "error: total of 2"},
		{first: features(`"numberMatched": 2, "links": [{"rel": "next", "href": "@/2"}],`, a), second: features("", b), want: both},

		{first: "Content-Type: text/csv; charset=ISO-8859-1\n\nid,n\nM\xfcller,1", want: "Müller|1"},
		{first: "Content-Type: text/csv; charset=ISO-8859-1\n\nid,n\nMüller,1", want: "Müller|1"},
		{first: "Content-Type: text/csv\n\nid,n\nM\xfcller,1", want: "error: charset=windows-1252"},
	} {
		server := servePages(t, map[string]string{"/?key=s3cret": c.first, "/2": c.second, "/2?$filter=n%20gt%200": c.second,
			"/?skip=1": c.second, "/v4/2": `{"value": [{"id": "c", "n": 3}]}`})
		r := newReader(t, Config{URL: server + "/?key=s3cret", Rows: c.rows}, "id string, n bigint", "")
		expect(t, r, c.want)
		if r.Found.Advice != nil {
			t.Errorf("%s: %s", c.first, r.Found.Advice)
		}
	}
}

// CKAN links to a next page even past its last row, whatever its total says.
func TestEndlessEmptyPagesEndThePoll(t *testing.T) {
	const row, endless = `{"id": "a"}`, "error: pages in a row are the same"
	for _, c := range []struct {
		fields, rows, want string
		requests           int
	}{
		{`"total": 0,`, "", "", 1},
		{`"total": 1,`, row, "a", 2},
		{`"total": 2,`, row, endless, 1 + maxSamePages},
		{`"total": 0,`, row, endless, 1 + maxSamePages},
		{`"count": 0,`, "", endless, maxSamePages}, // it may count the rows of one page
		{"", "", endless, maxSamePages},
	} {
		var requests atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			n, rows := requests.Add(1), ""
			if n == 1 {
				rows = c.rows
			}
			fmt.Fprintf(w, `{%s "next": "/?page=%d", "records": [%s]}`, c.fields, n, rows)
		}))
		t.Cleanup(server.Close)

		expect(t, newReader(t, Config{URL: server.URL}, "id string", ""), c.want)
		if int(requests.Load()) != c.requests {
			t.Errorf("%+v: %d requests", c, requests.Load())
		}
	}
}

func TestAURLMayLimitItsRowsOnPurpose(t *testing.T) {
	const newest = `[{"id": "a"}]`
	for first, withoutKey := range map[string]string{
		"X-Total-Count: 8760\n\n" + newest:                   "error: first_page: true",
		"Link: <@/gone>; rel=next\n\n" + newest:              "error: first_page: true",
		"Link: <@/2>; rel=next\n\n" + newest:                 "a|b",
		`{"count": 2, "next": "@/2", "all": ` + newest + `}`: "a|b",
	} {
		server := servePages(t, map[string]string{"/": first, "/2": `[{"id": "b"}]`, "/gone": "Status: 500\n\n"})
		expect(t, newReader(t, Config{URL: server}, "id string", ""), withoutKey)
		expect(t, newReader(t, Config{URL: server, FirstPage: true}, "id string", ""), "a")
	}
}

func TestARangeWithoutATotalGivesAdvice(t *testing.T) {
	r := newReader(t, Config{URL: servePages(t, map[string]string{"/": "Content-Range: 0-0/*\n\nid\na"})}, "id string", "")
	expect(t, r, "a")
	if !strings.Contains(fmt.Sprint(r.Found.Advice), "count=exact") {
		t.Errorf("the advice is %q", r.Found.Advice)
	}
}

func TestHeadersStayWithTheirOrigin(t *testing.T) {
	var other *httptest.Server
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/here":
			http.Redirect(w, r, "/first", http.StatusFound)
		case "/away":
			http.Redirect(w, r, other.URL+"/first", http.StatusFound)
		case "/first":
			w.Header().Set("Link", `</second>; rel="next"`)
		}
		user, _, _ := r.BasicAuth()
		fmt.Fprintf(w, "id\n%s:%s\n", user, r.Header.Get("X-API-Key"))
	})
	own := httptest.NewServer(handler)
	defer own.Close()
	other = httptest.NewServer(handler)
	defer other.Close()

	file := filepath.Join(t.TempDir(), "key")
	check(t, os.WriteFile(file, []byte("k\n"), 0o600))
	for path, want := range map[string]string{"/here": "u:k|u:k", "/away": ":|:"} {
		source := Config{URL: own.URL + path, Username: "u", Headers: map[string]string{"x-api-key": "file:" + file}}
		expect(t, newReader(t, source, "id string", ""), want)
	}

	for want, headers := range map[string]map[string]string{
		"one line": {"Key": "s3cret\nx"}, "space or a colon": {"Key: s3cret": ""}, "cannot be set": {"Host": "s3cret"},
	} {
		expect(t, newReader(t, Config{URL: own.URL, Headers: headers}, "id string", ""), "error: "+want)
	}
}

func TestCookiesLastForOnePoll(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/share" && len(r.Cookies()) == 0 {
			http.SetCookie(w, &http.Cookie{Name: "guest", Value: "1"})
			http.Redirect(w, r, "/file", http.StatusFound)
			return
		}
		fmt.Fprintf(w, "id\n%s %s\n", r.URL.Path, r.Header.Get("Cookie"))
	}))
	defer server.Close()

	r := newReader(t, Config{URL: server.URL + "/share"}, "id string", "")
	expect(t, r, "/file guest=1")
	expect(t, r, "/file guest=1")
}

// PostgREST takes the first type of Accept, and its CSV of no rows has no header line.
func TestABlankCSVIsAskedForAgainAsJSON(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.Header.Get("Accept"), "text/csv") {
			_, _ = io.WriteString(w, r.URL.Query().Get("csv")+"\n")
		} else {
			_, _ = io.WriteString(w, "[]")
		}
	}))
	defer server.Close()

	expect(t, newReader(t, Config{URL: server.URL + "?csv=id%0Aa"}, "id string", ""), "a")
	expect(t, newReader(t, Config{URL: server.URL}, "id string", ""), "")
}

func TestRefusalsSayHowLongToWait(t *testing.T) {
	const notRefused = -1
	for head, want := range map[string]time.Duration{
		"Status: 401":                       0,
		"Status: 429":                       0,
		"Status: 500":                       notRefused,
		"Status: 429\nRetry-After: 3600":    time.Hour,
		"Status: 503\nRetry-After: 9999999": maxRetryAfter,
		"Status: 503\nDate: Mon, 01 Mar 2027 12:00:00 GMT\nRetry-After: Mon, 01 Mar 2027 12:05:00 GMT": 5 * time.Minute,
	} {
		_, err := newReader(t, Config{URL: servePages(t, map[string]string{"/": head + "\n\n"})}, "id string", "").Fetch(t.Context())
		got := time.Duration(notRefused)
		if refusal, ok := errors.AsType[*Refusal](err); ok {
			got = refusal.RetryAfter
		}
		if got != want {
			t.Errorf("%q: %v, and a pause of %v", head, err, got)
		}
	}
}

func TestHTTPConventions(t *testing.T) {
	const beforeMidnight = "v\n2027-01-03T23:00:00.000Z"
	for _, c := range []struct {
		source           Config
		kind, body, want string
	}{
		{Config{}, "date", beforeMidnight, "error: give the source a time_zone"},
		{Config{}, "date", "v\n2027-01-04T00:00:00+01:00\n2027-01-05T00:00:00Z", "2027-01-04|2027-01-05"},
		{Config{}, "date", "v\n2027-01-03 23:00", "2027-01-03"},
		{Config{TimeZone: "Europe/Vienna"}, "date", beforeMidnight, "2027-01-04"},
		{Config{TimeZone: "Europe/Vienna"}, "ntz", beforeMidnight, "2027-01-04T00:00:00.000000"},
		{Config{TimeZone: "Europe/Vienna"}, "timestamp", "v\n04.07.2027 12:00", "2027-07-04T10:00:00.000000Z"},
		{Config{TimeZone: "Vienna"}, "date", beforeMidnight, "error: is not known"},
		{Config{}, "date", "v\n1/4/2027", "error: date_order"},
		{Config{DateOrder: "dmy"}, "date", "v\n1/4/2027", "2027-04-01"},
		{Config{DateOrder: "mdy"}, "date", "v\n1/4/2027\n28/12/2026", "2027-01-04|2026-12-28"},
		{Config{}, "double", "v\n\"1,250\"", "error: decimal_mark"},
		{Config{DecimalMark: ","}, "double", "v\n1.250\n1.5", "1250.0|1.5"},
		{Config{DecimalMark: ","}, "double", `[{"v": "1.250"}, {"v": 1.250}]`, "1250.0|1.25"},
	} {
		c.source.URL = servePages(t, map[string]string{"/": c.body})
		expect(t, newReader(t, c.source, "v "+c.kind, ""), c.want)
	}

	r := newReader(t, Config{URL: servePages(t, map[string]string{"/": beforeMidnight})}, "v date", "")
	r.Request.AnyInstantIsDate = true
	expect(t, r, "2027-01-03")
	if !strings.Contains(fmt.Sprint(r.Found.Advice), "time_zone") {
		t.Errorf("the advice is %q", r.Found.Advice)
	}
}

func TestAnEndlessResponseIsCheckedWhileItIsRead(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for _, err := io.WriteString(w, "id\n"); err == nil; {
			_, err = io.WriteString(w, strings.Repeat("a\n", 1000))
		}
	}))
	defer server.Close()

	r := newReader(t, Config{URL: server.URL}, "id string", "")
	r.Request.MaxBytes = 1 << 40
	r.Request.Hold = func(textBytes int, _ *column.Batch, _ int) error {
		if textBytes > 1<<20 {
			return errors.New("no memory")
		}
		return nil
	}
	expect(t, r, "error: no memory")
}

func TestFurtherPagesGetTheLoginAfterAnUpgradeToHTTPS(t *testing.T) {
	d, err := newHTTP(Config{URL: "http://erp.test/1", Password: "p", Headers: map[string]string{"Key": "k"}})
	check(t, err)

	for page, want := range map[string]string{
		"http://erp.test/2": "Bearer p k", "https://erp.test/2": "Bearer p ", "https://other.test/2": " ",
	} {
		u, err := url.Parse(page)
		check(t, err)
		req, err := d.(*httpDriver).newRequest(t.Context(), u, acceptRows)
		check(t, err)
		if got := req.Header.Get("Authorization") + " " + req.Header.Get("Key"); got != want {
			t.Errorf("%s gets %q", page, got)
		}
	}
}

func TestARateLimitPausesAPollBeyondItsTimeout(t *testing.T) {
	for retryAfter, want := range map[string]string{"": "1|2|3", "600": "1|2|3", "7200": "error: MaxPaused"} {
		bubble.Test(t, func(t *testing.T) {
			var next time.Time
			server := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if time.Now().Before(next) {
					w.Header().Set("Retry-After", retryAfter)
					w.WriteHeader(http.StatusTooManyRequests)
					return
				}

				next = time.Now().Add(10 * time.Minute)
				page := int(r.URL.Path[1] - '0')
				if page < 3 {
					w.Header().Set("Link", fmt.Sprintf("</%d>; rel=next", page+1))
				}
				fmt.Fprintf(w, `[{"id": "%d"}]`, page)
			}))

			dial := server.Client().Transport.(*http.Transport).DialContext
			expect(t, newReader(t, Config{URL: "http://127.0.0.1/1", Dial: dial}, "id string", ""), want)
		})
	}
}
