package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"signalbox/deploy/dev/suite"
)

func TestChartsTellDevicesApart(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	var lines strings.Builder
	var names []string
	for i := 1; i <= 12; i++ {
		names = append(names, fmt.Sprintf("Freezer-%02d", i))
		fmt.Fprintf(&lines, "freezers,freezer=%s celsius=%d\n", names[i-1], i)
	}
	c, _ := shopOf(t, map[string]string{"cold.sql": coldRoom["cold.sql"],
		"main.yaml": `page: {title: Some, charts: [
  {title: Cold, query: "SELECT time, freezer, celsius FROM freezers WHERE celsius IN (1, 2)"},
  {title: Warm, query: "SELECT time, freezer, celsius FROM freezers WHERE celsius IN (3, 4)"},
  {title: Both, query: "SELECT time, freezer, celsius FROM freezers WHERE celsius <= 4"}]}`,
		"all.yaml": `page: {name: twelve, title: All, charts: [{title: Curves, query: "SELECT time, freezer, celsius FROM freezers"},
  {title: Bars, query: "SELECT freezer, celsius FROM freezer_now ORDER BY 1"}]}`,
	}, lines.String())
	c.answers("SELECT count(*) FROM freezers", "12")
	b := openBrowser(t, c.url(0))

	t.Run("a device has one colour", func(t *testing.T) {
		b.until(t, `((keys) => keys.length === 8 && new Set(keys.map((k) => k.title + k.firstChild.className)).size === 4
			&& new Set(keys.map((k) => k.firstChild.className)).size === 4)([...document.querySelectorAll('.legend button')])`)
	})

	t.Run("every bar has a label", func(t *testing.T) {
		for _, width := range []int64{360, desktop} {
			b.do(t, chromedp.EmulateViewport(width, 800))
			b.checkViews(t, width, "/page/twelve")
			b.shows(t, "/page/twelve", ".plot:has(.bars) text[text-anchor=middle]", strings.Join(names, " "))
		}
	})

	t.Run("an added series outlasts a reload", func(t *testing.T) {
		b.contains(t, ".legend option", "")
		other := evaluate[string](t, b, `document.querySelector('.legend option').value`)
		b.enter(t, ".legend input", other)
		b.contains(t, ".legend [aria-pressed=true]", other)
		b.do(t, chromedp.Reload())
		b.contains(t, ".legend [aria-pressed=true]", other)
	})
}
