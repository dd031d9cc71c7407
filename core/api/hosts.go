package api

import (
	"net"
	"net/http"
	"slices"
	"strings"

	"signalbox/internal/errcode"
)

// Hosts protects against DNS rebinding by refusing requests whose Host header does not name this node. A foreign site
// can make its own name resolve to a loopback address, and a browser then treats this API as part of that site's
// origin. IP addresses and loopback names are always accepted, because a site cannot rebind them.
type Hosts struct {
	Names []string // further accepted names, case-insensitive and without a port
}

// Handler passes on the requests that name this node, and refuses the others.
func (h *Hosts) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !h.allowed(r.Host) {
			reply(w, http.StatusForbidden, Failure{"the request is for host " + r.Host[:min(len(r.Host), 100)] +
				", which is not a name of this node: use its address or localhost, or add the name to allowed_hosts", errcode.Invalid})
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (h *Hosts) allowed(host string) bool {
	host = hostName(host)
	if host == "" || host == "localhost" || strings.HasSuffix(host, ".localhost") || net.ParseIP(host) != nil {
		return true
	}
	return slices.ContainsFunc(h.Names, func(n string) bool { return strings.EqualFold(strings.TrimSuffix(n, "."), host) })
}

// hostName is the name or address in a Host header, in lower case.
func hostName(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
	if zone := strings.IndexByte(host, '%'); zone > 0 {
		host = host[:zone]
	}
	return host
}
