package pgwire_test

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// TestSuperset makes a chart in Apache Superset and looks at it in Chromium.
func TestSuperset(t *testing.T) {
	suite.Part(t, "superset")
	url := devservices.Superset(t)
	chromium, err := exec.LookPath("chromium-headless-shell")
	devservices.Require(t, "Chromium", err)
	n := start(t, true, nil)
	out, err := exec.Command("python3", "testdata/clients/superset.py", url, "postgresql+psycopg2://ann@"+n.addr+"/depot").CombinedOutput()
	var chart, rows int
	if _, scanned := fmt.Sscan(string(out), &chart, &rows); err != nil || scanned != nil || rows != 168 {
		t.Fatalf("%v: %s", err, out)
	}
	opts := append(slices.Clone(chromedp.DefaultExecAllocatorOptions[:]), chromedp.NoSandbox, chromedp.DisableGPU, chromedp.ExecPath(chromium))
	allocator, end := chromedp.NewExecAllocator(context.WithoutCancel(t.Context()), opts...)
	defer end()
	ctx, closeTab := chromedp.NewContext(allocator)
	defer closeTab()
	login := `document.querySelector("input[type=password]")`
	for _, step := range []struct{ page, ready, then string }{
		{"/login/", login, `(async () => { await fetch("/login/", {method: "POST", body: new URLSearchParams({username: "admin", password: "admin"})}) })()`},
		{fmt.Sprintf("/explore/?slice_id=%d", chart), `document.querySelector("canvas") && document.body.innerText.includes("168 rows")`, "0"},
	} {
		if err := chromedp.Do(ctx, chromedp.Navigate(url+step.page)); err != nil {
			t.Fatal(err)
		}
		wait := fmt.Sprintf(`new Promise(done => { const look = () => (%s) ? done(true) : setTimeout(look, 50); look() })`, step.ready)
		if _, err := chromedp.Run(ctx, chromedp.Evaluate[bool](wait, chromedp.EvalAwaitPromise)); err != nil {
			t.Fatal(step.page, err)
		}
		if _, err := chromedp.Run(ctx, chromedp.Evaluate[any](step.then, chromedp.EvalAwaitPromise)); err != nil {
			t.Fatal(step.page, err)
		}
	}
}
