// Package page serves the web UI of a core node: key figures, alerts, a map, the rows of each table, and the health of
// the pipeline. The UI is built from the catalog, so it can show any pipeline. A template (a dashboard document)
// selects what matters.
//
// The UI loads nothing from other hosts, except the map tiles that a template names. It treats names and values as
// data, never as markup. Its scripts use only the public HTTP API, like any other client.
package page

import (
	"embed"
	"io/fs"
	"net/http"
	"net/url"

	"signalbox/core/document"
	"signalbox/core/web/dashboard"
	"signalbox/engine/ddl"
)

//go:embed static
var files embed.FS

// Handler serves the web UI at / and its static files. templates returns the dashboard documents that are currently
// applied.
func Handler(templates func() []ddl.Document) http.Handler {
	static, err := fs.Sub(files, "static")
	if err != nil {
		panic(err) // the embedded folder is part of the binary
	}

	server := http.FileServerFS(static)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		images := "'self' data:"
		if r.URL.Path == "/" {
			for _, d := range templates() {
				images += tileHost(d)
			}
		}

		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "+
			"img-src "+images+"; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-cache")

		if r.URL.Path == troubleshootingPath {
			serveTroubleshooting(w)
			return
		}
		server.ServeHTTP(w, r)
	})
}

// tileHost returns the origin of a template's map tiles, preceded by a space, for the img-src directive of the content
// security policy. It returns "" if the template names no tile server.
func tileHost(d ddl.Document) string {
	var t dashboard.Page
	if err := document.Decode(d, &t); err != nil || t.Map == nil { // it was checked when it was applied
		return ""
	}
	u, err := url.Parse(t.Map.Tiles)
	if err != nil || u.Host == "" {
		return ""
	}
	return " " + u.Scheme + "://" + u.Host
}
