package rowsource

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gocql/gocql"
	"github.com/jackc/pgx/v5/pgconn"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/internal/cqlclient"
)

var types = map[string]column.Type{
	"string": column.Of(column.String), "bigint": column.Of(column.BigInt), "int": column.Of(column.Int),
	"double": column.Of(column.Double), "boolean": column.Of(column.Boolean), "decimal": column.DecimalType(30, 2),
	"timestamp": column.Of(column.Timestamp), "ntz": column.Of(column.TimestampNTZ), "date": column.Of(column.Date),
	"binary": column.Of(column.Binary), "interval": column.Of(column.IntervalDT),
}

// newReader takes columns such as "id string, n bigint".
func newReader(t *testing.T, c Config, columns, query string) *Reader {
	schema := &column.Schema{Name: "t"}
	for declaration := range strings.SplitSeq(columns, ", ") {
		name, kind, _ := strings.Cut(declaration, " ")
		schema.Fields = append(schema.Fields, column.Field{Name: name, Type: types[kind]})
	}
	c.Name = "s"
	r := &Reader{Sources: Sources{c}, Request: Request{Source: "s", Query: query, Schema: schema, MaxRows: 5000, MaxBytes: 200_000}}
	t.Cleanup(r.Close)
	return r
}

// expect compares the rows, or looks for a part of the error if want starts with "error: ".
func expect(t *testing.T, r *Reader, want string) {
	t.Helper()
	rows, err := r.Fetch(t.Context())
	if part, fails := strings.CutPrefix(want, "error: "); fails || err != nil {
		if !fails || err == nil || !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: got the error %v, want %s", r.Request.Query, err, want)
		}
		return
	}
	var cells []string
	for i := range rows.Len {
		for k, d := range rows.Row(i) {
			if d.Null {
				cells = append(cells, "NULL")
			} else {
				cells = append(cells, text.Of(rows.Schema.Fields[k].Type, d))
			}
		}
	}
	if got := strings.Join(cells, "|"); got != want {
		t.Errorf("%s: got %s, want %s", r.Request.Query, got, want)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestSettingsAreChecked(t *testing.T) {
	const pg, web = "postgres://u:s3cret@127.0.0.1/db", "http://127.0.0.1/x?key=s3cret"
	for want, sources := range map[string]Sources{
		"needs a name":      {{URL: web}},
		"same name":         {{Name: "a", URL: web}, {Name: "A", URL: pg}},
		"either url":        {{Name: "a"}},
		"must start with":   {{Name: "a", URL: "mysql://u:s3cret@127.0.0.1"}},
		"percent-encode":    {{Name: "a", URL: "postgres://u:s3cret%@127.0.0.1/db"}},
		"https://HOST/PATH": {{Name: "a", URL: "http://u:s3cret%@127.0.0.1/db"}},
		"takes the login":   {{Name: "a", URL: pg, Password: "s3cret"}},
		"are for Cassandra": {{Name: "a", URL: pg, Keyspace: "k"}},
		"are for a url":     {{Name: "a", URL: pg, Rows: "data"}},
		"dmy, mdy or ymd":   {{Name: "a", URL: web, DateOrder: "us"}},
		"consistency":       {{Name: "a", Hosts: []string{"127.0.0.1"}, Consistency: "most"}},
		"no such file":      {{Name: "a", URL: "file:" + filepath.Join(t.TempDir(), "url")}},
	} {
		if got := fmt.Sprint(sources.Validate()); !strings.Contains(got, want) || strings.Contains(got, "s3cret") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	sources := Sources{{Name: "erp", URL: pg}, {Name: "web", URL: web}, {Name: "cql", Hosts: []string{"127.0.0.1"}}}
	check(t, sources.Validate())
	for _, c := range [][3]string{{"ERP", "SELECT 1", "<nil>"}, {"web", "", "<nil>"},
		{"crm", "", "(it has erp, web, cql)"}, {"erp", "", "add the option query"}, {"web", "SELECT 1", "takes no query"},
		{"cql", "\n select * from t", "<nil>"}, {"cql", "/* /* */ TRUNCATE t // */ SELECT 1\n", "begin with SELECT"}} {
		if got := fmt.Sprint(sources.Check(c[0], c[1])); !strings.Contains(got, c[2]) {
			t.Errorf("%q: %s", c, got)
		}
	}
}

func TestHTTP(t *testing.T) {
	const csv, unframed = "id,n\na,1\n", "HTTP/1.0 200 OK\r\n\r\n"
	for _, c := range [][2]string{
		{"\ufeffID;N;other\r\n<b>;1;x\r\n=1+1;;x\r\n", "<b>|1|=1+1|NULL"},
		{`[{"Id": "it's", "n": 9007199254740993}, {"id": 7, "n": null}]`, "it's|9007199254740993|7|NULL"},
		{`{"id": "a", "n": 1}` + "\n" + `{"id": "b"}`, "a|1|b|NULL"},
		{"[]", ""},
		{"id,n\n", ""},
		{unframed + `[{"id": "a", "n": 1}]`, "a|1"},
		{"", "error: is empty"},
		{"\ufeff\n<!DOCTYPE html><p>id,n", "error: login page"},
		{"Please log in", "error: not declared"},
		{`{"error": "expired"}`, "error: not declared"},
		{"id,amount\na,1\n", "error: no column n"},
		{"id\n", "error: no column n"},
		{"id,n\na,1.5\n", "error: line 2, column n"},
		{`[{"id": "a", "n": 1}`, "error: does not end"},
		{unframed + csv, "error: may be incomplete"},
		{"HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n" + csv, "error: is incomplete"},
		{"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n9\r\n" + csv + "\r\n", "error: is incomplete"},
		{"HTTP/1.1 206 s3cret\r\nContent-Length: 9\r\n\r\n" + csv, "error: 206 Partial Content"},
		{csv + strings.Repeat("a,1\n", 5000), "error: more than 5000 rows"},
		{csv + strings.Repeat("a", 200_000), "error: more than 200000 bytes"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if !strings.HasPrefix(c[0], "HTTP/") {
				_, _ = io.WriteString(w, c[0])
			} else if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_, _ = io.WriteString(conn, c[0])
				conn.Close()
			}
		}))
		expect(t, newReader(t, Config{URL: server.URL + "?key=s3cret"}, "id string, n bigint", ""), c[1])
		server.Close()
	}
}

func TestAResponseThatRepeatsTheRequestRevealsNoSecret(t *testing.T) {
	key := strings.Repeat("sesame", 50)
	for body, want := range map[string]string{
		"No key " + key + " for /price?k=horse": `line 1: column "No key (hidden)`,
		"No access to /price?k=horse":           `line 1: column "No access to /(hidden)?k=(hidden)" is not declared`,
		"id,price\nerror,bad key " + key:        `line 2, column price: "bad key (hidden)" is not int`,
		`[{"id": "error", "price": "horse"}]`:   `line 1, column price: "(hidden)" is not int`,
		"id,price\n\"error\"horse,1":            `before "(hidden)"`,
		"id,price\na,free":                      `line 2, column price: "free" is not int`,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
		source := Config{URL: server.URL + "/price?k=horse", Headers: map[string]string{"X-Key": key}}
		expect(t, newReader(t, source, "id string, price int", ""), "error: "+want)
		server.Close()
	}
}

func TestHTTPTimesNeedAZone(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "due\n"+r.URL.Query().Get("due")+"\n")
	}))
	defer server.Close()
	for _, c := range [][3]string{
		{"timestamp", "2027-03-04T12:00:00-02:00", "2027-03-04T14:00:00.000000Z"},
		{"timestamp", "2027-03-04 12:00:00 UTC", "2027-03-04T12:00:00.000000Z"},
		{"timestamp", "1804161600", "2027-03-04T12:00:00.000000Z"},
		{"timestamp", "2027-03-04T12:00:00.5", "error: has no time zone"},
		{"timestamp", "04.03.2027 12:00", "error: has no time zone"},
		{"timestamp", "2027-03-04", "error: has no time zone"},
		{"ntz", "2027-03-04T05:00:00Z", "error: give the source a time_zone"},
		{"ntz", "04.03.2027 12:00", "2027-03-04T12:00:00.000000"},
	} {
		expect(t, newReader(t, Config{URL: server.URL + "?due=" + url.QueryEscape(c[1])}, "due "+c[0], ""), c[2])
	}
}

func TestHTTPLoginAndTimeout(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		switch {
		case r.URL.Path == "/slow":
			<-r.Context().Done()
		case r.URL.Query().Has("to"):
			http.Redirect(w, r, r.URL.Query().Get("to"), http.StatusFound)
		case password != "new" && r.Header.Get("Authorization") != "Bearer new":
			http.Error(w, r.Header.Get("Authorization"), http.StatusUnauthorized)
		default:
			_, _ = io.WriteString(w, "id\na\n")
		}
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "token")
	r := newReader(t, Config{URL: server.URL + "?key=s3cret", Password: "file:" + file}, "id string", "")
	check(t, os.WriteFile(file, []byte("s3cret\n"), 0o600))
	expect(t, r, "error: 401 Unauthorized")
	check(t, os.WriteFile(file, []byte("new\n"), 0o600))
	expect(t, r, "a")
	expect(t, newReader(t, Config{URL: server.URL, Username: "u", Password: "new"}, "id string", ""), "a")
	other := httptest.NewServer(server.Config.Handler)
	defer other.Close()
	for to, want := range map[string]string{server.URL: "a", other.URL: "error: 401"} {
		expect(t, newReader(t, Config{URL: server.URL + "?to=" + to, Password: "new"}, "id string", ""), want)
	}
	slow := Config{URL: server.URL + "/slow", Timeout: 20 * time.Millisecond}
	expect(t, newReader(t, slow, "id string", ""), "error: within 20ms")
	server.Close()
	expect(t, r, "error: connection refused")
}

func TestHTTPS(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/plain" {
			http.Redirect(w, r, "http://"+r.Host, http.StatusFound)
			return
		}
		_, _ = io.WriteString(w, "id\na\n")
	}))
	defer server.Close()
	source := Config{URL: server.URL}
	expect(t, newReader(t, source, "id string", ""), "error: tls.ca_file")
	source.TLS.CA = filepath.Join(t.TempDir(), "ca.pem")
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	check(t, os.WriteFile(source.TLS.CA, authority, 0o600))
	expect(t, newReader(t, source, "id string", ""), "a")
	source.URL += "/plain"
	expect(t, newReader(t, source, "id string", ""), "error: from HTTPS to HTTP")
}

func TestPostgres(t *testing.T) {
	suite.Part(t, "postgres")
	t.Parallel()
	source := Config{URL: strings.Replace(devservices.Postgres(t).URL, "@", ":s3cret@", 1)}
	admin, err := pgconn.Connect(t.Context(), source.URL)
	check(t, err)
	defer admin.Close(t.Context())
	check(t, admin.Exec(t.Context(), `CREATE TABLE kept AS SELECT 1 AS v; CREATE SEQUENCE ids;
		ALTER ROLE signalbox SET DateStyle = 'German'; ALTER ROLE signalbox SET TimeZone = 'Asia/Kolkata';
		ALTER ROLE signalbox SET extra_float_digits = -3`).Close())
	const uuid = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
	for _, c := range [][3]string{
		{"decimal", "1234567890123456789012.34", "1234567890123456789012.34"},
		{"bigint", "40.00::numeric(9, 2)", "40"},
		{"bigint", "40.5", `error: row 1, column v: "40.5" is not`},
		{"bigint", "2500000::real", "2500000"},
		{"bigint", "1.5e-7::float8", "error: is not"},
		{"int", "3000000000", "error: is not"},
		{"double", "0.1::real", "0.1"},
		{"double", "0.1::float8 + 0.2::float8", "0.30000000000000004"},
		{"double", "'NaN'::numeric", "NaN"},
		{"double", "'-infinity'::float8", "-Infinity"},
		{"decimal", "'NaN'::numeric", "error: is not"},
		{"boolean", "false", "false"},
		{"string", "true", "true"},
		{"string", "'" + uuid + "'::uuid", uuid},
		{"string", "'F7'::char(5)", "F7"},
		{"string", "' <b>''=1+1 '", " <b>'=1+1 "},
		{"string", "''", ""},
		{"string", "NULL", "NULL"},
		{"string", "ARRAY[1, 2]", "{1,2}"},
		{"string", `'\x00ff'::bytea`, "0x00ff"},
		{"timestamp", "'2027-03-04 12:00:00.123456+02'::timestamptz", "2027-03-04T10:00:00.123456Z"},
		{"timestamp", "'2027-03-04 12:00'::timestamp", "error: has no time zone"},
		{"timestamp", "'2027-03-04'::date", "error: has no time zone"},
		{"timestamp", "'2027-07-04 12:00'::timestamp AT TIME ZONE 'Europe/Vienna'", "2027-07-04T10:00:00.000000Z"},
		{"date", "'2027-03-04 00:30+01'::timestamptz", "error: needs a time zone"},
		{"ntz", "'2027-03-04 00:30+01'::timestamptz", "error: needs a time zone"},
		{"date", "'2027-03-04 00:30+01'::timestamptz AT TIME ZONE 'Europe/Vienna'", "2027-03-04"},
		{"timestamp", "'infinity'::timestamptz", "error: is not"},
		{"ntz", "'2027-03-04 12:00'::timestamp", "2027-03-04T12:00:00.000000"},
		{"date", "'2027-03-04'::date", "2027-03-04"},
		{"interval", "'1 day 2 hours'::interval", "INTERVAL '1 02:00:00' DAY TO SECOND"},
		{"interval", "'1 month'::interval", "error: is not"},
		{"bigint", "nextval('ids')", "error: read-only transaction"},
	} {
		expect(t, newReader(t, source, "v "+c[0], "SELECT "+c[1]+` AS "V", 1 AS other`), c[2])
	}
	for _, c := range [][2]string{
		{"SELECT v FROM kept WHERE false", ""},
		{"SELECT 1 AS w WHERE false", "error: no column v, only w"},
		{"SELECT 1 AS v, 2 AS v", "error: two columns"},
		{"SELECT v FROM missing", "error: does not exist"},
		{"SELECT 1 / (3000 - i) AS v FROM generate_series(1, 4000) i", "error: division by zero"},
		{"SELECT generate_series(1, 5001) AS v", "error: more than 5000 rows"},
		{"SELECT 1 AS v, repeat('x', 200001)", "error: more than 200000 bytes"},
		{"WITH gone AS (DELETE FROM kept RETURNING v) SELECT v FROM gone", "error: read-only transaction"},
		{"SELECT 1 AS v; COMMIT; DELETE FROM kept", "error: multiple commands"},
		{"SELECT v FROM kept;", "1"},
	} {
		expect(t, newReader(t, source, "v bigint", c[0]), c[1])
	}
	inVienna := source
	inVienna.TimeZone = "Europe/Vienna"
	expect(t, newReader(t, inVienna, "day date, at timestamp",
		"SELECT '2027-03-03 23:30+00'::timestamptz AS day, '2027-07-04 12:00'::timestamp AS at"),
		"2027-03-04|2027-07-04T10:00:00.000000Z")

	stranger := Config{URL: strings.Replace(source.URL, "//signalbox", "//stranger", 1)}
	if _, err := newReader(t, stranger, "v bigint", "SELECT 1 AS v").Fetch(t.Context()); !errors.As(err, new(*Refusal)) {
		t.Errorf("an unknown user: %v", err)
	}

	source.Timeout = 100 * time.Millisecond
	expect(t, newReader(t, source, "v bigint", "SELECT 1 AS v FROM pg_sleep(60)"), "error: within 100ms")
	expect(t, newReader(t, Config{URL: source.URL + "x"}, "v bigint", "SELECT 1"), `error: "(hidden)" does not exist`)
}

func TestCassandra(t *testing.T) {
	suite.Part(t, "cassandra")
	t.Parallel()
	source := Config{Hosts: []string{devservices.Cassandra(t).Host}, Keyspace: "k"}
	admin, err := cqlclient.Connect(t.Context(), cqlclient.Options{Hosts: source.Hosts, Port: devservices.CassandraPort,
		Consistency: 1, Timeout: time.Minute}.Cluster())
	check(t, err)
	defer admin.Close()
	expect(t, newReader(t, source, "id int", "SELECT id FROM t"), "error: Keyspace 'k' does not exist")
	const uuid = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
	for _, statement := range []string{
		"CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
		`CREATE TABLE k.t (id int PRIMARY KEY, s text, u uuid, d decimal, f float, b boolean, at timestamp, day date,
			big varint, ip inet, wait duration, tags list<text>)`,
		`INSERT INTO k.t (id, s, u, d, f, b, at, day, big, ip, wait, tags) VALUES (1, '', ` + uuid + `, 12.50, 0.1, false,
			'2027-03-04 12:00:00.123+0200', '2027-03-04', 7, '127.0.0.1', 1d2h, ['a'])`,
		"INSERT INTO k.t (id) VALUES (2)",
		"CREATE TABLE k.many (p int, id int, PRIMARY KEY (p, id))",
	} {
		check(t, admin.Query(statement).Exec())
	}
	var want []string
	twoPages := admin.NewBatch(gocql.UnloggedBatch)
	for i := range pageRows + 1 {
		twoPages.Query("INSERT INTO k.many (p, id) VALUES (0, ?)", i)
		want = append(want, fmt.Sprint(i))
	}
	check(t, admin.ExecuteBatch(twoPages))
	const all = "S string, u string, d decimal, f double, b boolean, at timestamp, day date, big bigint, ip string, " +
		"wait interval"
	for _, c := range [][3]string{
		{all, "SELECT * FROM t WHERE id = 1", "|" + uuid + "|12.50|0.1|false|2027-03-04T10:00:00.123000Z|2027-03-04|7|" +
			"127.0.0.1|INTERVAL '1 02:00:00' DAY TO SECOND"},
		{all, "SELECT * FROM t WHERE id = 2", "NULL" + strings.Repeat("|NULL", 9)},
		{all, "SELECT * FROM t WHERE id = 3", ""},
		{"tags string", "SELECT tags FROM t WHERE id = 1", "error: toJson(tags)"},
		{"tags string", "SELECT toJson(tags) AS tags FROM t WHERE id = 1", `["a"]`},
		{"id int", "SELECT id FROM missing", "error: missing"},
		{"id int", "SELECT id FROM many", strings.Join(want, "|")},
	} {
		r := newReader(t, source, c[0], c[1])
		expect(t, r, c[2])
		if r.session != nil {
			expect(t, r, c[2]) // on the same session
		}
		r.Close()
	}
}
