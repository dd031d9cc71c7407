package e2e

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"

	"signalbox/core/client"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// sendAsLocalAdmin sends a request. If it has no token and a loopback node asks for one, it uses that node's admin.key.
func sendAsLocalAdmin(r *http.Request) (*http.Response, error) {
	res, err := http.DefaultClient.Do(r)
	if err != nil || r.Header.Get("Authorization") != "" {
		return res, err
	}
	dir, _ := url.PathUnescape(res.Header.Get("Signalbox-Data-Dir"))
	if dir == "" {
		return res, nil
	}
	res.Body.Close()

	key, err := client.ReadKeyFile(dir)
	if err == nil && r.GetBody != nil {
		r.Body, err = r.GetBody()
	}
	if err != nil {
		return nil, err
	}
	r.Header.Set("Authorization", "Bearer "+key.Token)
	return http.DefaultClient.Do(r)
}

// A wall display is on the login page when somebody pastes a link. It must then stay logged in through a restart.
func TestALoginOnLoopbackOutlastsARestart(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	dir, addr := t.TempDir(), devservices.FreeAddress(t)
	node := newProcess(t, "core1", "signalbox-core", dir, "--listen", addr, "--data-dir", dir)
	node.start()
	eventually(t, "a ready node", func(ctx context.Context) error {
		_, err := get(ctx, "http://"+addr+"/readyz")
		return err
	})
	b := openBrowser(t, "http://"+addr+"/#/tables")
	b.contains(t, "h1", "Tables")

	_, printed, err := run(t, "signalbox", "token", "create", "wall", "--core", addr)
	link := regexp.MustCompile(`http://\S+/login.html#sbx_\S+`).FindString(printed)
	if err != nil || link == "" {
		t.Fatalf("%s: %v", printed, err)
	}
	b.until(t, `location.pathname === '/login.html' && !document.querySelector('form button').disabled`)

	b.do(t, chromedp.Navigate("http://"+addr+"/login.html"))
	evaluate[string](t, b, "location.href = '"+link+"'") // as in a tab: only the fragment changes
	const loggedIn = `location.pathname === '/' && document.querySelector('[title="wall has the role read"]') !== null`
	b.until(t, loggedIn+` && !(location.href + document.title).includes('sbx_')`)

	// The page asks without a pause, so that it meets the node while that replays its log.
	evaluate[bool](t, b, `window.statuses = new Set();
		(async () => { for (;;) await fetch('v1/status').then((r) => statuses.add(r.status), () => statuses.clear()); })(); true`)
	node.signal(syscall.SIGKILL)
	b.until(t, `statuses.size === 0`)
	node.start()
	b.until(t, `statuses.has(200)`)
	if evaluate[bool](t, b, `statuses.has(401) || !(`+loggedIn+`)`) {
		t.Errorf("the starting node has refused the session: %v", evaluate[[]int](t, b, `[...statuses]`))
	}
}
