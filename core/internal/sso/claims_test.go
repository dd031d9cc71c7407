package sso

import (
	"encoding/json"
	"errors"
	"testing"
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
