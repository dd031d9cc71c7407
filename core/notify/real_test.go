package notify_test

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/core/notify"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/alert"
)

// try sends the test message of the only receiver.
func try(t *testing.T, receivers string, secrets ...string) (answer string, err error) {
	t.Helper()
	w := newWorld(t, receivers)
	return notify.New(notify.Options{State: w, Leadership: w, Ack: w.ack, Secrets: strings.Join(secrets, ""), ExternalURL: "https://box"}).Test(t.Context(), w.receivers[0].Name)
}

// TestAlertmanager: the real one has our alerts while they fire.
func TestAlertmanager(t *testing.T) {
	suite.Part(t, "notify")
	t.Parallel()
	url := devservices.Alertmanager(t)
	until := func(want string) {
		t.Helper()
		var got string
		for end := time.Now().Add(time.Minute); got != want && time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			res, err := http.Get(url + "/api/v2/alerts")
			if err != nil {
				t.Fatal(err)
			}
			var list []struct{ Labels, Annotations map[string]string }
			if err := json.NewDecoder(res.Body).Decode(&list); err != nil {
				t.Fatal(err)
			}
			_ = res.Body.Close()
			names := []string{}
			for _, a := range list {
				names = append(names, a.Labels["alertname"]+" "+a.Labels["freezer"]+" "+a.Annotations["value"])
			}
			slices.Sort(names)
			got = strings.Join(names, ", ")
		}
		if got != want {
			t.Fatalf("Alertmanager has %q, want %q", got, want)
		}
	}
	w := newWorld(t, "[{name: am, url: 'alertmanager+"+url+"'}]")
	w.network = http.DefaultTransport
	w.leads(func() {
		w.turns(alert.Firing, "a", "b")
		until("TooWarm a -9.5, TooWarm b -9.5")
		w.turns(alert.Resolved, "a")
		until("TooWarm b -9.5")

		// With another severity, it is another alert there. The former one must end.
		for _, step := range [][2]string{{"warning", "-12"}, {"critical", "-9"}} {
			w.severity, w.value = step[0], step[1]
			w.turns(alert.Firing, "b")
			until("TooWarm b " + w.value)
		}
		w.severity = "warning"
		w.turns(alert.Resolved, "b")
		until("")
	})
	if answer, err := try(t, "[{name: am, url: 'alertmanager+"+url+"'}]"); err != nil || !strings.HasPrefix(answer, "200") {
		t.Fatal(answer, err)
	}
}

// rings lets an alert begin for a receiver that is at a real server, until the condition holds.
func rings(t *testing.T, url string, until func() bool) {
	t.Helper()
	w := newWorld(t, "[{name: boss, url: '"+url+"', wait: 0s}]")
	w.secrets = t.TempDir()
	if err := os.WriteFile(filepath.Join(w.secrets, "key"), []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	w.network, w.summary = http.DefaultTransport, "F1: Kühlraum <1> & \"2\" 🥶"
	w.leads(func() {
		w.turns(alert.Firing, "F1")
		for end := time.Now().Add(time.Minute); !until(); time.Sleep(50 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("no message arrives")
			}
		}
	})
}

// TestMail: a server that greylists wants a login and TLS. Both addresses get their mail, once.
func TestMail(t *testing.T) {
	suite.Part(t, "notify")
	t.Parallel()
	s := devservices.MailServer(t)
	var files []string
	rings(t, "smtp://box:${file:key}@"+s.Addr+"/?from=box@example.com&to=boss@example.com,anna@example.com&skiptlsverify=yes", func() bool {
		files, _ = filepath.Glob(filepath.Join(s.Dir, "*.eml"))
		return len(files) == 2
	})
	to := map[string]bool{}
	for _, f := range files {
		raw, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		envelope, text, _ := strings.Cut(string(raw), "\n")
		m, err := mail.ReadMessage(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		to[envelope] = true
		subject, _ := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
		if got := subject + " " + m.Header.Get("To"); got != "TooWarm: F1 <"+envelope+">" || m.Header.Get("Message-ID") == "" {
			t.Errorf("%q\n%s", got, raw)
		}
		found := parts(t, m.Header.Get("Content-Type"), m.Body)
		for kind, want := range map[string]string{"text/plain": `Kühlraum <1> & "2" 🥶`, "text/html": `<a href="https://box/#/key/freezer/F1">`, "image/png": "\x89PNG"} {
			if !strings.Contains(found[kind], want) {
				t.Errorf("%q is not in the part %s of\n%s", want, kind, raw)
			}
		}
	}
	if !to["boss@example.com"] || !to["anna@example.com"] {
		t.Errorf("mails for %v", to)
	}
}

// TestNtfy: the telephone shows the text, and the picture beside it.
func TestNtfy(t *testing.T) {
	suite.Part(t, "notify")
	t.Parallel()
	s := devservices.Ntfy(t)
	var got struct {
		Title, Message, Click string
		Attachment            struct{ Type string }
	}
	rings(t, "ntfy://"+s.Addr+"/freezers?scheme=http", func() bool {
		return ask(t, "http://"+s.Addr+"/freezers/json?poll=1", &got)
	})
	if got.Title != "TooWarm: F1" || !strings.HasPrefix(got.Message, "F1: Kühlraum <1> & \"2\" 🥶\n") || got.Click != "https://box/#/key/freezer/F1" || got.Attachment.Type != "image/png" {
		t.Errorf("%+v", got)
	}
}

// ask reads a JSON object; false = there is none yet.
func ask(t *testing.T, url string, into any) bool {
	t.Helper()
	res, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	return res.StatusCode == http.StatusOK && json.NewDecoder(res.Body).Decode(into) == nil
}

// TestMatrix: a user who logs in with a password enters a room by its alias, and says it there.
func TestMatrix(t *testing.T) {
	suite.Part(t, "notify")
	t.Parallel()
	s := devservices.Synapse(t)
	if err := s.Wait(); err != nil {
		t.Fatal(err)
	}
	call := func(path, body string) (got struct {
		Token string `json:"access_token"`
		Room  string `json:"room_id"`
	}) {
		t.Helper()
		res, err := http.Post("http://"+s.Addr+"/_matrix/client/v3/"+path, "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if err := json.NewDecoder(res.Body).Decode(&got); err != nil || res.StatusCode != http.StatusOK {
			t.Fatal(path, res.Status, err)
		}
		return got
	}
	call("register", `{"username": "box", "password": "secret", "auth": {"type": "m.login.dummy"}}`)
	boss := call("register", `{"username": "boss", "password": "secret", "auth": {"type": "m.login.dummy"}}`).Token
	room := call("createRoom?access_token="+boss, `{"preset": "public_chat", "room_alias_name": "freezers"}`).Room
	var text string
	rings(t, "matrix://box:${file:key}@"+s.Addr+"/?rooms=%23freezers:localhost&disableTLS=yes", func() bool {
		var got struct {
			Chunk []struct{ Content struct{ Body string } }
		}
		if ask(t, "http://"+s.Addr+"/_matrix/client/v3/rooms/"+room+"/messages?dir=b&limit=1&access_token="+boss, &got) && len(got.Chunk) == 1 {
			text = got.Chunk[0].Content.Body
		}
		return text != ""
	})
	if !strings.HasPrefix(text, "TooWarm: F1\nF1: Kühlraum <1> & \"2\" 🥶\n") {
		t.Error(text)
	}
}

// parts are the texts and pictures of a mail or a form, by kind.
func parts(t *testing.T, kind string, body io.Reader) map[string]string {
	t.Helper()
	out := map[string]string{}
	media, params, err := mime.ParseMediaType(kind)
	if err != nil {
		t.Fatal(kind, err)
	}
	if !strings.HasPrefix(media, "multipart/") {
		b, err := io.ReadAll(body)
		if err != nil {
			t.Fatal(err)
		}
		return map[string]string{media: string(b)}
	}
	for r := multipart.NewReader(body, params["boundary"]); ; {
		p, err := r.NextPart() // it undoes quoted-printable
		if err == io.EOF {     // a missing closing boundary gives a wrapped one
			return out
		} else if err != nil {
			t.Fatal(err)
		}
		in := io.Reader(p)
		if strings.EqualFold(p.Header.Get("Content-Transfer-Encoding"), "base64") {
			in = base64.NewDecoder(base64.StdEncoding, p)
		}
		maps.Copy(out, parts(t, cmp.Or(p.Header.Get("Content-Type"), "form/"+p.FormName()), in))
	}
}

// TestSecrets: a secret reaches the other side and nobody else.
func TestSecrets(t *testing.T) {
	var head http.Header
	var body []byte
	code := http.StatusOK
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		head, body = r.Header, nil
		body, _ = io.ReadAll(r.Body)
		http.Error(w, "you said "+r.URL.String(), code)
	}))
	defer s.Close()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "key"), []byte("s3cret/token\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	hook := "[{name: hook, url: '" + s.URL + "/${file:key}/x', secret: 'file:key'}]"
	answer, err := try(t, hook, dir)
	if err != nil || strings.Contains(answer, "s3cret") || !strings.Contains(answer, "/(hidden)/x") {
		t.Errorf("%q %v", answer, err)
	}
	if want := notify.Sign("s3cret/token", head.Get("webhook-id"), head.Get("webhook-timestamp"), body); head.Get("webhook-signature") != want {
		t.Errorf("signature %q, want %q", head.Get("webhook-signature"), want)
	}
	code = http.StatusForbidden
	if _, err := try(t, hook, dir); err == nil || strings.Contains(err.Error(), "s3cret") || !strings.Contains(err.Error(), "403") {
		t.Error(err)
	}
	t.Setenv("SIGNALBOX_SECRET_URL", strings.Replace(s.URL, "http", "ntfy", 1)+"/s3cret?scheme=http")
	if _, err := try(t, "[{name: phone, url: 'env:SIGNALBOX_SECRET_URL'}]"); err == nil || strings.Contains(err.Error(), "s3cret") {
		t.Error(err)
	}
	s.Close()
	for _, url := range []string{s.URL + "/${env:SIGNALBOX_SECRET_URL}", "env:SIGNALBOX_SECRET_URL"} {
		if _, err := try(t, "[{name: phone, url: '"+url+"'}]"); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Error(err)
		}
	}
	if _, err := try(t, "[{name: phone, url: 'env:SIGNALBOX_SECRET_NOT'}]"); err == nil || !strings.Contains(err.Error(), "SIGNALBOX_SECRET_NOT is not set") {
		t.Error(err)
	}
	for _, ref := range []string{"file:/etc/hostname", "file:../key", "file:missing", "env:PATH", "${env:HOME}"} {
		if answer, err := try(t, "[{name: phone, url: '"+ref+"'}]", dir); err == nil {
			t.Errorf("%s is sent: %s", ref, answer)
		}
	}
}

// TestRedirect: whoever answers with another address gets no message sent there, perhaps to a machine of this network. The receiver fails:
// after most redirects nothing but the question for a page would arrive.
func TestRedirect(t *testing.T) {
	reached := atomic.Bool{}
	inside := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached.Store(true) }))
	defer inside.Close()
	for _, code := range []int{http.StatusMovedPermanently, http.StatusFound, http.StatusTemporaryRedirect} {
		s := httptest.NewServer(http.RedirectHandler(inside.URL+"/new", code))
		if answer, err := try(t, "[{name: hook, url: '"+s.URL+"'}]"); err == nil || !strings.Contains(err.Error(), inside.URL+"/(hidden)") || reached.Load() {
			t.Errorf("%d: %q %v; followed: %v", code, answer, err, reached.Load())
		}
		s.Close()
	}
}

// TestLongText: a service refuses what is too long for it, so that it never gets that.
func TestLongText(t *testing.T) {
	w := newWorld(t, "[{name: boss, url: 'ntfy://ntfy.sh/x', title: "+strings.Repeat("long ", 500)+", text: '"+strings.Repeat("ü", 9000)+"'}]")
	var title, text string
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		title, text = r.Header.Get("Title"), string(b)
		if r.Header.Get("Filename") != "" {
			http.Error(w, "no files", http.StatusBadRequest)
			return
		}
		_, _ = io.WriteString(w, "{}")
	}))
	defer s.Close()
	w.receivers[0].Text = strings.Replace(w.receivers[0].Text, "ntfy.sh/x", s.Listener.Addr().String()+"/x?scheme=http", 1)
	if _, err := notify.New(notify.Options{State: w, Leadership: w, Ack: w.ack}).Test(t.Context(), "boss"); err != nil {
		t.Fatal(err)
	}
	if len(title) > 350 || !strings.HasPrefix(text, "üü") || !strings.HasSuffix(text, "…") || len(text) > 4096 {
		t.Errorf("title of %d bytes, text of %d", len(title), len(text))
	}
}
