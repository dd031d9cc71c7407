package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

const desktop, phone = 1366, 390 // pixels

func evaluate[T any](t *testing.T, b *browser, script string) T {
	t.Helper()
	v, err := chromedp.Run(b.ctx, chromedp.Evaluate[T](script, chromedp.EvalAwaitPromise))
	if err != nil {
		t.Fatalf("%s: %v", script, err)
	}
	return v
}

func (b *browser) do(t *testing.T, actions ...chromedp.Action[chromedp.Void]) {
	t.Helper()
	if err := chromedp.Do(b.ctx, actions...); err != nil {
		t.Fatal(err)
	}
}

// until waits for a condition in JavaScript.
func (b *browser) until(t *testing.T, condition string) {
	t.Helper()
	eventually(t, condition, func(context.Context) error {
		ok, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](condition))
		if err != nil || ok {
			return err
		}
		shown, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]( // it fails while the page navigates
			"location.hash + ' shows ' + document.body.textContent.replace(/\\s+/g, ' ').slice(0, 900)"))
		return errors.Join(errors.New(shown), err)
	})
}

// logIn creates a token with the given arguments, and enters it on the login page of a node.
func (b *browser) logIn(t *testing.T, origin string, tokenArgs ...string) {
	t.Helper()

	// The first token closes a node on loopback, so a page that is still open would have its next refresh refused.
	b.do(t, chromedp.Navigate(origin+"/login.html"))
	b.until(t, `!document.querySelector('form button').disabled`)

	secret := mustRun(t, "signalbox", append([]string{"token", "create", "--core", origin}, tokenArgs...)...)
	b.do(t, chromedp.SendKeys("#token", strings.TrimSpace(secret)+kb.Enter))
	b.until(t, `document.getElementById('user') !== null`)
}

// settle waits until the page and its charts have loaded.
func (b *browser) settle(t *testing.T) {
	t.Helper()
	evaluate[float64](t, b, "new Promise((done) => setTimeout(() => requestAnimationFrame(done)))")
	b.until(t, `!document.querySelector('main[aria-busy], signalbox-chart:not([aria-busy=false])')`)
}

// contains waits for an element with a text.
func (b *browser) contains(t *testing.T, selector, text string) {
	t.Helper()
	b.until(t, fmt.Sprintf(`[...document.querySelectorAll(%q)].some((el) => el.textContent.includes(%q))`, selector, text))
}

func (b *browser) clickText(t *testing.T, selector, text string) {
	t.Helper()
	b.until(t, fmt.Sprintf(`([...document.querySelectorAll(%q)].find((el) => el.textContent.includes(%q)).click(), true)`,
		selector, text))
	b.settle(t)
}

// enter sets a field and submits its form, if it has one.
func (b *browser) enter(t *testing.T, selector, value string) {
	t.Helper()
	evaluate[bool](t, b, fmt.Sprintf(`((el) => (el.value = %q, el.form ? el.form.requestSubmit()
		: el.dispatchEvent(new Event('change')), true))(document.querySelector(%q))`, value, selector))
	b.settle(t)
}

// drag moves a finger on a phone, and otherwise the mouse. Without a distance it is a tap, or a hover.
func (b *browser) drag(t *testing.T, width int64, from, to, y float64) {
	t.Helper()
	if width == phone {
		touch := func(kind input.DispatchTouchEventType, points ...*input.TouchPoint) {
			_, err := chromedp.Call(b.ctx, input.DispatchTouchEvent,
				input.DispatchTouchEventParams{Type: kind, TouchPoints: append([]*input.TouchPoint{}, points...)})
			if err != nil {
				t.Fatal(err)
			}
		}
		touch("touchStart", &input.TouchPoint{X: from, Y: y})
		touch("touchMove", &input.TouchPoint{X: to, Y: y})
		touch("touchEnd")
	} else if from == to {
		b.do(t, chromedp.MouseEvent("mouseMoved", to, y))
	} else {
		b.do(t, chromedp.MouseEvent("mousePressed", from, y, chromedp.ButtonLeft),
			chromedp.MouseEvent("mouseMoved", to, y, chromedp.ButtonLeft),
			chromedp.MouseEvent("mouseReleased", to, y, chromedp.ButtonLeft))
	}
	b.settle(t)
}

// download returns the file behind a link.
func (b *browser) download(t *testing.T, name string) string {
	t.Helper()
	return evaluate[string](t, b,
		fmt.Sprintf(`fetch(document.querySelector('a[download=%q]').href).then((r) => r.text())`, name))
}

// checkViews wants no failed panel, injected element or sideways scrolling. It saves screenshots in $SCREENSHOTS.
func (b *browser) checkViews(t *testing.T, width int64, paths ...string) {
	t.Helper()
	for i, path := range paths {
		b.open(t, path)
		b.settle(t)
		found := evaluate[[]string](t, b,
			`[...document.querySelectorAll('main :is([role=alert], img)')].map((el) => el.outerHTML)`)
		wide := evaluate[int64](t, b, "document.documentElement.scrollWidth")
		if len(found) > 0 || wide > width {
			t.Errorf("%s is %d px wide at %d px: %s", path, wide, width, strings.Join(found, " "))
		}
		if dir := os.Getenv("SCREENSHOTS"); dir != "" {
			png, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s-%d-%02d.png", t.Name(), width, i)), png, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}
