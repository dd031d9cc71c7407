package api

import (
	"crypto/sha256"
	"crypto/subtle"
	"time"
)

// adminLinkLifetime is how long a link from AdminLink is valid.
const adminLinkLifetime = time.Hour

// adminLink is the secret of the newest link from AdminLink. The zero value matches no secret.
type adminLink struct {
	hash [32]byte
	ends time.Time
}

// loginLink returns the address that logs a browser in. The secret is in the fragment, which browsers do not send.
func loginLink(pageURL, secret string) string { return pageURL + "/login.html#" + secret }

// AdminLink returns a link that logs one browser in with the rights of admin.key, until the node restarts. The link is
// for printing, and output is often kept, so it works only once and is no bearer token. It replaces the previous link.
func (a *Access) AdminLink(pageURL string) string {
	secret, hash := newSecret()

	a.mu.Lock()
	defer a.mu.Unlock()
	a.link = adminLink{hash: hash, ends: a.Clock().Add(adminLinkLifetime)}
	return loginLink(pageURL, secret)
}

// redeemAdminLink reports whether secret is that of a valid link from AdminLink, and ends that link if so.
func (a *Access) redeemAdminLink(secret string) bool {
	hash := sha256.Sum256([]byte(secret))

	a.mu.Lock()
	defer a.mu.Unlock()
	valid := subtle.ConstantTimeCompare(hash[:], a.link.hash[:]) == 1 && a.Clock().Before(a.link.ends)
	if valid {
		a.link = adminLink{}
	}
	return valid
}
