package sso

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
)

func TestUserInfoOnlyAddsClaims(t *testing.T) {
	for _, c := range []struct{ token, info, want string }{
		{`{"groups":["staff"]}`, `{"email":"a","groups":["admin"]}`, `{"email":"a","groups":["staff"]}`},
		{`{"groups":[]}`, `{"groups":["admin"]}`, `{"groups":[]}`},
		{`{"realm":{"a":1}}`, `{"realm":{"a":2,"b":3}}`, `{"realm":{"a":1,"b":3}}`},
		{`{"email":"a"}`, `{"email":"b","email_verified":false}`, `{"email":"a"}`},
		{`{"email":"a"}`, `{"email":"a","email_verified":false}`, `{"email":"a","email_verified":false}`},
		{`{"email_verified":true}`, `{"email":"b","email_verified":false}`, `{"email":"b","email_verified":false}`},
	} {
		var user, info claims
		if err := errors.Join(json.Unmarshal([]byte(c.token), &user), json.Unmarshal([]byte(c.info), &info)); err != nil {
			t.Fatal(err)
		}
		user.supplement(info)
		if got, _ := json.Marshal(user); string(got) != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestOnlyARefusalOfUserInfoIsIgnored(t *testing.T) {
	for status, ignored := range map[int]bool{http.StatusUnauthorized: true, http.StatusBadGateway: false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		provider := (&oidc.ProviderConfig{UserInfoURL: server.URL}).NewProvider(t.Context())
		c := New(Config{Issuer: server.URL, RoleClaim: "groups", NameClaim: "email"})
		err := c.addUserInfo(t.Context(), provider, &oauth2.Token{AccessToken: "a"}, claims{"groups": "staff"})
		if (err == nil) != ignored {
			t.Errorf("status %d: %v", status, err)
		}
		server.Close()
	}
}
