package main

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

func TestCreatingAScopedToken(t *testing.T) {
	s := newShop(t)
	s.start()
	s.shows("F1", "F1")
	ask := func(args ...string) (out, failure string) { return command(t, append(args, "--core", s.addrs[0])...) }
	if _, failure := ask("apply", put(t, "m.sql", "CREATE TABLE members (id STRING, depot STRING)"),
		put(t, "s.yaml", "scopes: [{name: depot, members: {table: members, by: depot, key: id}}]")); failure != "" {
		t.Fatal(failure)
	}
	_, failure := ask("token", "create", "a", "--scope=depot=north", "--scope=depot=west")
	if !strings.Contains(failure, "a token has one scope value") {
		t.Errorf("two scopes: %q", failure)
	}
	const notice = "every request needs one from now on"
	out, failure := ask("token", "create", "a", "--scope=depot=north")
	if !strings.Contains(out, notice) || !strings.Contains(out, "no member of depot") {
		t.Errorf("the first token: %q, %q", out, failure)
	}
	if out, failure := ask("token", "create", "b"); failure != "" || strings.Contains(out, notice) {
		t.Errorf("the second token: %q, %q", out, failure)
	}
}

func TestUpKeepsWorkingAfterTheFirstToken(t *testing.T) {
	t.Setenv("JOURNAL_STREAM", "")
	s := newShop(t)
	s.start()
	s.shows("F1", "F1")
	loginLinks := regexp.MustCompile(`http://` + s.addrs[0] + `/login.html#(\S+)`)
	if loginLinks.MatchString(s.out.String()) {
		t.Errorf("a login link, although no login is needed:\n%s", s.out.String())
	}
	if out, failure := command(t, "token", "create", "wall", "--core", s.addrs[0]); failure != "" {
		t.Fatal(out, failure)
	}

	// The first link appears at once, and the second after a restart.
	for start := range 2 {
		var secret string
		s.until("a login link", func(context.Context) error {
			links := loginLinks.FindAllStringSubmatch(s.out.String(), -1)
			if len(links) <= start {
				return errors.New("none was printed")
			}
			secret = links[start][1]
			return nil
		})
		if out, failure := command(t, "token", "list", "--core", s.addrs[0]); !strings.Contains(out, "wall") {
			t.Errorf("the command line without a token: %s %s", out, failure)
		}

		res, err := http.Post("http://"+s.addrs[0]+"/v1/login", "application/json", strings.NewReader(`{"token": "`+secret+`"}`))
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		if res.StatusCode != http.StatusOK || len(res.Cookies()) != 1 {
			t.Errorf("the login link: %s", res.Status)
		}

		s.stop()
		s.start()
	}
}
