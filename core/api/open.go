package api

import (
	"net"
	"net/http"
	"net/url"
	"strings"
)

// An open node listens on loopback without TLS. It lets programs on its machine in without credentials, but only until
// the cluster has its first login. A proxy that adds no header looks like such a program, so from then on every
// request needs credentials. Local clients then take them from admin.key.

// dataDirHeader tells a local client of an open node where admin.key is, when a request lacks valid credentials.
// The path is URL-escaped.
const dataDirHeader = "Signalbox-Data-Dir"

// firstTokenNotice says what the first token of a cluster changes on an open node.
const firstTokenNotice = "This is the cluster's first login, so every request needs one from now on, also from the " +
	"node's machine. There, the signalbox command keeps working for users who can read admin.key, and agents keep " +
	"connecting. Browsers, PostgreSQL clients, Prometheus and other programs need a token."

// hadLogin reports whether the cluster is known to have had a login.
func (a *Access) hadLogin() bool { return a.HadLogin != nil && a.HadLogin() }

// admitsWithoutLogin reports whether a request needs no credentials, as far as the node has replayed its log.
func (a *Access) admitsWithoutLogin(r *http.Request) bool {
	return a.Open && isDirect(r) && !a.hadLogin()
}

// awaitLogins returns an error, which asks the client to retry, until the node has caught up with the log. Until then
// it may not know a valid token, or that there is any.
func (a *Access) awaitLogins() error {
	if a.Current == nil || a.caughtUp.Load() {
		return nil
	}

	err := a.Current()
	if err == nil {
		a.caughtUp.Store(true)
	}
	return err
}

// nameDataDir adds dataDirHeader to the response, if the request appears to come from the machine of an open node.
func (a *Access) nameDataDir(w http.ResponseWriter, r *http.Request) {
	if a.Open && a.DataDir != "" && isDirect(r) {
		w.Header().Set(dataDirHeader, url.PathEscape(a.DataDir))
	}
}

// isDirect reports whether a request appears to come from a program on this machine and not through a proxy: it has no
// forwarding header, and its Host is a loopback name or address. It does not look at the remote address.
func isDirect(r *http.Request) bool {
	for _, h := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Real-Ip", "Via"} {
		if r.Header.Get(h) != "" {
			return false
		}
	}
	name := hostName(r.Host)
	return name == "" || name == "localhost" || strings.HasSuffix(name, ".localhost") || net.ParseIP(name).IsLoopback()
}
