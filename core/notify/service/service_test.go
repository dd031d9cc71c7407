package service_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"signalbox/core/notify/service"
	"signalbox/deploy/dev/bubble"
)

// kind is a service as its documentation describes it.
type kind struct {
	address string
	ok      string // what it answers when it takes a message
	status  int    // with it; 0 = 200
	refuses string // what it answers, with 403, when an address takes nothing
	most    int    // characters of a text
	reads   func(r *http.Request, f fields) string
}

// fields are those of a form or of JSON.
type fields map[string]any

func (f fields) text(path ...string) string {
	var v any = map[string]any(f)
	for _, p := range path {
		switch x := v.(type) {
		case map[string]any:
			v = x[p]
		case []any:
			v = x[0].(map[string]any)[p]
		}
	}
	s, _ := v.(string)
	return s
}

var (
	plainSlack    = strings.NewReplacer("&lt;", "<", "&gt;", ">", "&amp;", "&")
	plainMarkdown = strings.NewReplacer(`\*`, "*", `\_`, "_", `\<`, "<", `\>`, ">", `\#`, "#", `\|`, "|", `\[`, "[", `\]`, "]", "\\`", "`", `\~`, "~")
)

var kinds = map[string]kind{
	"telegram": {address: "telegram://123456789:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA@telegram?chats=-100", ok: `{"ok":true,"result":{"message_id":1}}`, refuses: `{"ok":false,"error_code":403,"description":"Forbidden: bot was kicked"}`, most: 4096,
		reads: func(_ *http.Request, f fields) string { return f.text("text") + f.text("caption") }},
	"slack": {address: "slack://hook:AAAAAAAAA-BBBBBBBBB-123456789123456789123456@webhook", ok: "ok", refuses: "invalid_token", most: 4000,
		reads: func(_ *http.Request, f fields) string { return plainSlack.Replace(f.text("text")) }},
	"slack bot": {address: "slack://xoxb:AAAAAAAAA-BBBBBBBBB-123456789123456789123456@C123", ok: `{"ok":true,"ts":"1"}`, refuses: `{"ok":false,"error":"invalid_auth"}`, most: 4000,
		reads: func(_ *http.Request, f fields) string { return plainSlack.Replace(f.text("text")) }},
	"teams": {address: "teams+https://prod-23.westeurope.logic.azure.com/workflows/1/triggers/manual/paths/invoke?sig=x", status: 202, refuses: `{"error":{"code":"DirectApiAuthorizationRequired"}}`, most: 10000,
		reads: func(_ *http.Request, f fields) string {
			var lines []string
			for _, block := range f["attachments"].([]any)[0].(map[string]any)["content"].(map[string]any)["body"].([]any) {
				lines = append(lines, plainMarkdown.Replace(block.(map[string]any)["text"].(string)))
			}
			return strings.Join(lines, "\n")
		}},
	"discord": {address: "discord://token@123", status: 204, refuses: `{"message":"Invalid Webhook Token","code":50027}`, most: 4096 + 256,
		reads: func(_ *http.Request, f fields) string {
			if payload := f.text("payload_json"); payload != "" {
				f = fields{}
				_ = json.Unmarshal([]byte(payload), &f)
			}
			return plainMarkdown.Replace(f.text("embeds", "title") + "\n" + f.text("embeds", "description"))
		}},
	"matrix": {address: "matrix://:token@matrix.example.com/?rooms=!abc:example.com", ok: `{"event_id":"$1"}`, refuses: `{"errcode":"M_FORBIDDEN","error":"You are not in this room"}`, most: 30 << 10,
		reads: func(_ *http.Request, f fields) string { return f.text("body") }},
	"signal": {address: "signal://localhost:8080/+491701/+491702", status: 201, ok: `{"timestamp":"1"}`, most: 1 << 20,
		reads: func(_ *http.Request, f fields) string { return f.text("message") }},
	"ntfy": {address: "ntfy://ntfy.sh/x", ok: `{"id":"a","event":"message"}`, refuses: `{"code":40301,"http":403,"error":"forbidden"}`, most: 4096 + 250,
		reads: func(r *http.Request, f fields) string {
			title, _ := new(mime.WordDecoder).DecodeHeader(r.Header.Get("Title"))
			text, _ := new(mime.WordDecoder).DecodeHeader(r.Header.Get("Message"))
			return title + "\n" + strings.ReplaceAll(text, `\n`, "\n") + f.text("text")
		}},
	"gotify": {address: "gotify://push.example.com/AbCdEfGhIjKlMnO", ok: `{"id":1,"appid":1}`, refuses: `{"error":"Forbidden","errorCode":403}`, most: 1 << 20,
		reads: func(_ *http.Request, f fields) string { return f.text("title") + "\n" + f.text("message") }},
	"pushover": {address: "pushover://shoutrrr:token@user", ok: `{"status":1,"request":"a"}`, refuses: `{"user":"invalid","errors":["user identifier is invalid"],"status":0}`, most: 1024 + 250,
		reads: func(_ *http.Request, f fields) string { return f.text("title") + "\n" + f.text("message") }},
	"pagerduty": {address: "pagerduty://events.pagerduty.com/eb243592faa24ba2a5511afdf565c889", status: 202, ok: `{"status":"success","dedup_key":"a"}`, refuses: `{"status":"invalid event"}`, most: 1 << 20,
		reads: func(_ *http.Request, f fields) string {
			return f.text("payload", "summary") + "\n" + f.text("payload", "custom_details", "text")
		}},
	"opsgenie": {address: "opsgenie://api.opsgenie.com/eb243592-faa2-4ba2-a551q-1afdf565c889", status: 202, ok: `{"result":"Request will be processed"}`, refuses: `{"message":"Key format is not valid!"}`, most: 15000 + 130,
		reads: func(_ *http.Request, f fields) string { return f.text("message") + "\n" + f.text("description") }},
}

// request is what a service got.
type request struct {
	*http.Request
	fields  fields
	picture bool
}

// mock answers in place of all services.
type mock func(r request) (status int, head http.Header, answer string, err error)

// parse reads a body as its Content-Type declares it.
func parse(r *http.Request) (got request, err error) {
	got = request{Request: r, fields: fields{}}
	body, err := io.ReadAll(r.Body)
	if err != nil || len(body) == 0 {
		return got, err
	}
	var values url.Values
	switch media, params, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); media {
	case "application/json":
		var signal struct {
			Attachments []string `json:"base64_attachments"`
		}
		err = errors.Join(json.Unmarshal(body, &got.fields), json.Unmarshal(body, &signal))
		for _, a := range signal.Attachments {
			got.picture = strings.HasSuffix(a, base64.StdEncoding.EncodeToString([]byte(picture)))
		}
	case "application/x-www-form-urlencoded":
		values, err = url.ParseQuery(string(body))
	case "multipart/form-data":
		form, err := multipart.NewReader(strings.NewReader(string(body)), params["boundary"]).ReadForm(1 << 20)
		if err != nil {
			return got, err
		}
		values = form.Value
		for _, files := range form.File {
			got.picture = files[0].Size == int64(len(picture)) && files[0].Header.Get("Content-Type") == "image/png"
		}
	case "image/png":
		got.picture = string(body) == picture
	case "text/plain":
		got.fields["text"] = string(body)
	default:
		err = fmt.Errorf("unknown Content-Type %q", media)
	}
	for k := range values {
		got.fields[k] = values.Get(k)
	}
	return got, err
}

func (m mock) RoundTrip(r *http.Request) (*http.Response, error) {
	got, err := parse(r)
	if err != nil { // an error would only make the client fall back to plain text
		panic(fmt.Sprintf("malformed request to %s: %v", r.URL.Host, err))
	}
	status, head, answer, err := m(got)
	if err != nil {
		return nil, err
	}
	if head == nil {
		head = http.Header{}
	}
	return &http.Response{StatusCode: status, Status: fmt.Sprint(status, " ", http.StatusText(status)), Header: head, Body: io.NopCloser(strings.NewReader(answer))}, nil
}

func (k *kind) takes() (int, http.Header, string, error) { return max(k.status, 200), nil, k.ok, nil }

const picture = "\x89PNG\r\n\x1a\n"

// odd is a text with what means something to one service or another.
const odd = "Freezer <F_07_a> & co: *-9.5* °C 🥶\n@channel <!channel> [x](y) #1\nhttps://box.example.com/#/key/freezer/F_07_a"

func message(text string) service.Message {
	return service.Message{ID: "id1", Title: "TooWarm: <F_07_a>", Text: text, Link: "https://box.example.com/#/key/freezer/F_07_a", Incident: "c81f"}
}

// TestTexts: people read what was written, with and without a picture.
func TestTexts(t *testing.T) {
	for name, k := range kinds {
		for _, png := range []string{"", picture} {
			read, seen := "", false
			c := service.New(mock(func(r request) (int, http.Header, string, error) {
				read, seen = k.reads(r.Request, r.fields), r.picture
				return k.takes()
			}))
			m := message(odd)
			if png != "" {
				m.Picture = []byte(png)
			}
			want := m.Title + "\n" + m.Text
			if name == "teams" { // the link is a button
				want = strings.TrimSuffix(want, "\n"+m.Link)
			}
			if answer, err := c.Send(t.Context(), k.address, m); err != nil || read != want {
				t.Errorf("%s: %q %v; people read\n%s", name, answer, err, read)
			}
			shows := slices.Contains([]string{"telegram", "discord", "pushover", "ntfy", "signal"}, name)
			if seen != (shows && png != "") {
				t.Errorf("%s, sent %d bytes of picture: it arrived: %t", name, len(png), seen)
			}
		}
	}
}

// TestAnswers: a message counts as taken only when the service said so, and an error tells whether it may be taken later.
func TestAnswers(t *testing.T) {
	page := "<html><body>Please log in</body></html>"
	for name, k := range kinds {
		for _, c := range []struct {
			what   string
			answer mock
			final  bool
			after  time.Duration
		}{
			{"no network", func(request) (int, http.Header, string, error) { return 0, nil, "", errors.New("connection refused") }, false, 0},
			{"a proxy without its server", func(request) (int, http.Header, string, error) { return 502, nil, page, nil }, false, 0},
			{"the login page of a network", func(request) (int, http.Header, string, error) { return 200, nil, page, nil }, false, 0},
			{"a proxy that refuses", func(request) (int, http.Header, string, error) { return 403, nil, page, nil }, false, 0},
			{"too many messages", func(request) (int, http.Header, string, error) {
				return 429, http.Header{"Retry-After": {"40"}}, "{}", nil
			}, false, 40 * time.Second},
			{"a refusal", func(request) (int, http.Header, string, error) { return 403, nil, k.refuses, nil }, name != "signal", 0},
		} {
			tries := 0
			_, err := service.New(mock(func(r request) (int, http.Header, string, error) { tries++; return c.answer(r) })).Send(t.Context(), k.address, message(odd))
			f := (*service.Failure)(nil)
			errors.As(err, &f)
			if err == nil || (f != nil && f.Final) != c.final || (f != nil && f.After != c.after) || tries > 2 {
				t.Errorf("%s, %s: %d tries, %+v", name, c.what, tries, err)
			}
		}
	}
}

// TestAfter: Telegram and Matrix say in their text when to try again.
func TestAfter(t *testing.T) {
	for name, answer := range map[string]string{"telegram": `{"ok":false,"error_code":429,"parameters":{"retry_after":35}}`, "matrix": `{"errcode":"M_LIMIT_EXCEEDED","retry_after_ms":35000}`, "discord": `{"message":"You are being rate limited.","retry_after":35.0}`} {
		_, err := service.New(mock(func(request) (int, http.Header, string, error) { return 429, nil, answer, nil })).Send(t.Context(), kinds[name].address, message(odd))
		if f := (*service.Failure)(nil); !errors.As(err, &f) || f.After != 35*time.Second || f.Final {
			t.Errorf("%s: %+v", name, err)
		}
	}
}

// TestLongText: a text that is too long ends with how much is missing, and its link.
func TestLongText(t *testing.T) {
	m := message(strings.Repeat("- Freezer 🥶 ist zu warm\n", 2000) + "https://box.example.com/#/key/freezer/F_07_a")
	for name, k := range kinds {
		var read string
		_, err := service.New(mock(func(r request) (int, http.Header, string, error) {
			read = k.reads(r.Request, r.fields)
			return k.takes()
		})).Send(t.Context(), k.address, m)
		whole := strings.Count(read, "zu warm") == 2000
		if n := len(utf16.Encode([]rune(read))); err != nil || n > k.most || !whole && !strings.Contains(read, " more lines") || name != "teams" && !strings.Contains(read, m.Link) {
			t.Errorf("%s: %d characters, %v, ends with %q", name, n, err, read[max(0, len(read)-100):])
		}
	}
}

// TestPictures: a service that takes no picture, or lets one hang, gets the text alone, once.
func TestPictures(t *testing.T) {
	for name, k := range kinds {
		for _, how := range []string{"refuses", "hangs"} {
			bubble.Test(t, func(t *testing.T) {
				texts, pictures := 0, 0
				c := service.New(mock(func(r request) (int, http.Header, string, error) {
					if !r.picture {
						texts++
						return k.takes()
					}
					pictures++
					if how == "hangs" {
						<-r.Context().Done()
						return 0, nil, "", r.Context().Err()
					}
					return 413, nil, `{"error":"too large"}`, nil
				}))
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()
				m := message("warm")
				m.Picture = []byte(picture)
				if _, err := c.Send(ctx, k.address, m); err != nil || texts != 1 || pictures > 1 {
					t.Errorf("%s %s pictures: %d texts, %d pictures, %v", name, how, texts, pictures, err)
				}
			})
		}
	}
}

// TestIncidents: the end of an alert closes the incident that its beginning opened.
func TestIncidents(t *testing.T) {
	for name, want := range map[string]string{"pagerduty": "/v2/enqueue trigger c81f, /v2/enqueue resolve c81f", "opsgenie": "/v2/alerts  c81f, /v2/alerts/c81f/close  "} {
		k := kinds[name]
		var got []string
		c := service.New(mock(func(r request) (int, http.Header, string, error) {
			got = append(got, r.URL.Path+" "+r.fields.text("event_action")+" "+r.fields.text("dedup_key")+r.fields.text("alias"))
			if r.URL.Host != strings.Split(k.address, "/")[2] {
				t.Errorf("%s: sent to %s", name, r.URL.Host)
			}
			return k.takes()
		}))
		m := message(odd)
		for _, m.Over = range []bool{false, true} {
			if _, err := c.Send(t.Context(), k.address, m); err != nil {
				t.Error(name, err)
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s got %q, want %q", name, got, want)
		}
	}
}

func TestOpsgenieAddressesReachJiraServiceManagement(t *testing.T) {
	for address, base := range map[string]string{
		"api.eu.opsgenie.com":                   "api.eu.opsgenie.com",
		"api.atlassian.com":                     "api.atlassian.com/jsm/ops/integration",
		"api.atlassian.com/jsm/ops/integration": "api.atlassian.com/jsm/ops/integration",
		"gateway.test:8443/jira":                "gateway.test:8443/jira",
	} {
		var got string
		c := service.New(mock(func(r request) (int, http.Header, string, error) {
			got = r.Header.Get("Authorization") + " " + r.URL.String()
			return http.StatusAccepted, nil, "{}", nil
		}))
		for over, rest := range map[bool]string{false: "", true: "/c81f/close?identifierType=alias"} {
			_, err := c.Send(t.Context(), "opsgenie://"+address+"/k-1", service.Message{Incident: "c81f", Over: over})
			if want := "GenieKey k-1 https://" + base + "/v2/alerts" + rest; err != nil || got != want {
				t.Errorf("got %q, want %q: %v", got, want, err)
			}
		}
	}
}

// TestMatrix: a password logs in once, an alias is asked for once, and who is invited enters.
func TestMatrix(t *testing.T) {
	var calls []string
	in := false
	c := service.New(mock(func(r request) (int, http.Header, string, error) {
		path := strings.TrimPrefix(r.URL.Path, "/_matrix/client/v3/")
		calls = append(calls, r.Method+" "+path)
		switch {
		case path == "login":
			return 200, nil, `{"access_token":"tok"}`, nil
		case r.Header.Get("Authorization") != "Bearer tok":
			return 401, nil, `{"errcode":"M_MISSING_TOKEN"}`, nil
		case strings.HasPrefix(path, "join/"):
			in = path == "join/!b:x"
			return 200, nil, `{"room_id":"!a:x"}`, nil
		case strings.Contains(path, "!b:x") && !in:
			return 403, nil, `{"errcode":"M_FORBIDDEN"}`, nil
		}
		return 200, nil, `{"event_id":"$1"}`, nil
	}))
	for _, address := range []string{"matrix://user:pw@h/?rooms=%23ops:x", "matrix://user:pw@h/?rooms=%23ops:x", "matrix://user:pw@h/?rooms=!b:x"} {
		if _, err := c.Send(t.Context(), address, message("warm")); err != nil {
			t.Error(address, err)
		}
	}
	const say = "/send/m.room.message/id1"
	if got, want := strings.Join(calls, ", "), "POST login, POST join/#ops:x, PUT rooms/!a:x"+say+", PUT rooms/!a:x"+say+", PUT rooms/!b:x"+say+", POST join/!b:x, PUT rooms/!b:x"+say; got != want {
		t.Errorf("calls\n%s\nwant\n%s", got, want)
	}
}

// TestEach: an address that names several is sent to one by one.
func TestEach(t *testing.T) {
	for address, want := range map[string]int{
		"telegram://1:a@telegram?chats=-1,-2:7,-3&notification=no": 3, "matrix://:t@h/?rooms=!a:x,!b:x": 2, "smtp://h/?from=a@b.c&to=d@e.f": 1, "smtp://u:p%25@h:587/?from=a@b.c&to=d@e.f,%20g@e.f": 2,
		"signal://h/+1/+2/+3": 2, "signal://h/+1/group.ab/cd": 1, "ntfy://ntfy.sh/a,b": 1, "pushbullet://tok/phone#ops": 2,
	} {
		got := service.Each(address)
		if len(got) != want {
			t.Errorf("%s: %v", address, got)
		}
		for name, one := range got {
			if len(service.Each(one)) != 1 || want > 1 && name == "" {
				t.Errorf("%s: %q is %s", address, name, one)
			}
		}
	}
}

// TestFromWeb: what a service shows its users can be the whole secret.
func TestFromWeb(t *testing.T) {
	for web, want := range map[string]string{
		"https://hooks.slack.com/services/T00000000/B00000000/XXXXXXXXXXXXXXXXXXXXXXXX":      "https://hooks.slack.com/services/T00000000/B00000000/XXXXXXXXXXXXXXXXXXXXXXXX",
		"https://discord.com/api/webhooks/123/abcdef":                                        "https://discord.com/api/webhooks/123/abcdef",
		"https://discord.com/api/webhooks/123/abcdef?thread_id=7":                            "https://discord.com/api/webhooks/123/abcdef?thread_id=7",
		"https://ntfy.sh/freezers":                                                           "https://ntfy.sh/freezers",
		"https://x.environment.api.powerplatform.com/powerautomate/automations/invoke?sig=x": "https://x.environment.api.powerplatform.com/powerautomate/automations/invoke?sig=x",
		"slack://hook:T00000000%2FB00000000%2FXXXXXXXXXXXXXXXXXXXXXXXX@webhook":              "https://hooks.slack.com/services/T00000000/B00000000/XXXXXXXXXXXXXXXXXXXXXXXX",
		"discord://https:%2F%2Fdiscord.com%2Fapi%2Fwebhooks%2F123%2Fabcdef@123":              "https://discord.com/api/webhooks/123/abcdef",
	} {
		var got string
		_, err := service.New(mock(func(r request) (int, http.Header, string, error) { got = r.URL.String(); return 200, nil, `{}`, nil })).Send(t.Context(), service.FromWeb(web), message("warm"))
		if err != nil || got != want {
			t.Errorf("%s goes to %s: %v", web, got, err)
		}
	}
}
