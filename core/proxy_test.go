package core_test

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"signalbox/core/api"
	"signalbox/core/auth"
	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// nginxLines are those of a page of the manual, for this node.
func nginxLines(t *testing.T, page, node string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "docs", page))
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile("(?s)```nginx\n(.*?)```").FindSubmatch(text)
	if found == nil {
		t.Fatal(page, "has no lines for nginx")
	}
	return strings.ReplaceAll(string(found[1]), "127.0.0.1:7400", node)
}

// Behind nginx, set up as the manual says, the page is live, people log in, and a large apply passes. Without these lines
// the error names the setting.
func TestBehindNginx(t *testing.T) {
	suite.Part(t, "nginx")
	c := newCluster(t, 0, nil)
	m := c.member("n0")
	m.cfg.AllowedHosts = []string{"box.example.com"}
	c.start(m)
	c.leader()
	token, err := admin.New(m.cfg.Listen).CreateToken(t.Context(), api.TokenRequest{Name: "ann", Role: auth.Admin})
	if err != nil {
		t.Fatal(err)
	}
	proxy := devservices.Nginx(t, nginxLines(t, "operations.md", m.cfg.Listen))
	ask := func(method, path, body string, header ...string) *http.Response {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+proxy+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Host = "box.example.com"
		for i := 0; i < len(header); i += 2 {
			r.Header.Set(header[i], header[i+1])
		}
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { res.Body.Close() })
		return res
	}
	if res := ask("GET", "/v1/status", ""); res.StatusCode != http.StatusUnauthorized {
		t.Errorf("who has no token gets %s", res.Status)
	}
	events := ask("GET", "/v1/events", "", "Authorization", "Bearer "+token.Secret)
	if line, err := bufio.NewReader(events.Body).ReadString('\n'); line != "retry: 1000\n" { // it would wait for many events
		t.Errorf("the first event is %q, %v", line, err)
	}
	login := ask("POST", "/v1/login", `{"token": "`+token.Secret+`"}`, "Origin", "http://box.example.com", "Content-Type", "application/json")
	if text, _ := io.ReadAll(login.Body); login.StatusCode != http.StatusOK || len(login.Cookies()) == 0 {
		t.Errorf("login: %s %s", login.Status, text)
	}

	t.Setenv("SIGNALBOX_TOKEN", token.Secret)
	large := catalog.Request{Files: []catalog.File{catalog.Text("places.sql", "CREATE TABLE places (id STRING, name STRING);"),
		catalog.Text("places.csv", "id,name\n"+strings.Repeat("1,far away\n", 200_000))}}
	if _, err := admin.New(proxy).Apply(t.Context(), large); err != nil {
		t.Errorf("a large apply: %v", err)
	}
	usual := devservices.Nginx(t, "location / { proxy_pass http://"+m.cfg.Listen+"; }")
	if _, err := admin.New(usual).Apply(t.Context(), large); err == nil || !strings.Contains(err.Error(), "client_max_body_size") {
		t.Errorf("with the usual limit of nginx: %v", err)
	}
}

// The manual's recipe for a public feed serves that feed, and nothing else.
func TestPublicFeedBehindNginx(t *testing.T) {
	suite.Part(t, "nginx")
	c := newCluster(t, 0, nil)
	m := c.member("n0")
	c.start(m)
	c.leader()
	core := admin.New(m.cfg.Listen)
	var tables catalog.Request
	for table, vehicle := range map[string]string{"vehicle_positions": "public", "staff_cars": "private"} {
		tables.Files = append(tables.Files,
			catalog.Text(table+".sql", "CREATE TABLE "+table+" (vehicle_id STRING, latitude DOUBLE, longitude DOUBLE);"),
			catalog.Text(table+".csv", "vehicle_id,latitude,longitude\n"+vehicle+",60.1,24.9\n"))
	}
	if _, err := core.Apply(t.Context(), tables); err != nil {
		t.Fatal(err)
	}
	token, err := core.CreateToken(t.Context(), api.TokenRequest{Name: "feed", Role: auth.Read})
	if err != nil {
		t.Fatal(err)
	}
	proxy := devservices.Nginx(t, strings.Replace(nginxLines(t, "sinks.md", m.cfg.Listen), "TOKEN", token.Secret, 1))
	const feed = "/gtfs-rt/vehicle-positions.pb"
	for url, want := range map[string]string{
		m.cfg.Listen + feed + "?table=staff_cars": "private",
		proxy + feed:                               "public",
		proxy + feed + "?table=staff_cars":         "public",
		proxy + feed + "?age=1&%74able=staff_cars": "public",
		proxy + "/v1/status":                       "404 Not Found",
	} {
		web := http.DefaultClient
		if strings.HasPrefix(url, m.cfg.Listen) {
			web = m.asAdmin()
		}
		res, err := web.Get("http://" + url)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(res.Body)
		res.Body.Close()
		if err != nil || !strings.Contains(string(body), want) {
			t.Errorf("%s: %q, want %q: %v", url, body, want, err)
		}
	}
}
