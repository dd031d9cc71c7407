package api

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
)

func TestAnAdminLinkWorksOnceAndEndsWithTheKey(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, h := gated(t)
		_, s.Access.Key = NewKey()
		newLink := func() string { return strings.TrimPrefix(s.Access.AdminLink("http://x"), "http://x/login.html#") }
		loginStatus := func(secret string) int { return send(h, "POST /v1/login", fmt.Sprintf(`{"token": %q}`, secret)).Code }

		secret := newLink()
		if code := send(h, "GET /v1/status", "", "Authorization", "Bearer "+secret).Code; code != http.StatusUnauthorized {
			t.Errorf("as a bearer token: %d", code)
		}
		cookie := logIn(t, h, secret)
		listTokens := func() int { return send(h, "GET /v1/tokens", "", "Cookie", cookie.Name+"="+cookie.Value).Code }
		if session, again := listTokens(), loginStatus(secret); session != http.StatusOK || again != http.StatusUnauthorized {
			t.Errorf("the session gets %d, and a second use of the link %d", session, again)
		}

		secret = newLink()
		time.Sleep(adminLinkLifetime)
		if session, late := listTokens(), loginStatus(secret); session != http.StatusOK || late != http.StatusUnauthorized {
			t.Errorf("an hour later the session gets %d, and an unused link %d", session, late)
		}

		_, s.Access.Key = NewKey()
		if code := listTokens(); code != http.StatusUnauthorized {
			t.Errorf("after a restart the session gets %d", code)
		}
	})
}
