package page

import (
	"fmt"
	"html"
	"net/http"
	"regexp"

	"signalbox/internal/condition"
)

// troubleshootingPath is where notifications link to. The node serves it, because a site may have no internet.
const troubleshootingPath = "/troubleshooting"

const troubleshootingHead = `<!doctype html><html lang="en"><meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1"><title>Troubleshooting</title>
<link rel="stylesheet" href="style.css"><main><div class="page"><h1>Troubleshooting</h1>
`

var backquoted = regexp.MustCompile("`([^`]*)`")

func serveTroubleshooting(w http.ResponseWriter) {
	markup := func(s string) string { return backquoted.ReplaceAllString(html.EscapeString(s), "<code>$1</code>") }
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprint(w, troubleshootingHead)
	for _, code := range condition.Codes() {
		info := code.Info()
		fmt.Fprintf(w, `<section class="card" id="%s"><h2>%[1]s (%s)</h2><p>%s</p><p>%s</p></section>`,
			code, info.Class, markup(info.Meaning), markup(info.Remedy))
	}
	fmt.Fprint(w, "</div></main></html>\n")
}
