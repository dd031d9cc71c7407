package service_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/textproto"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/core/notify/service"
)

// mailServer answers as its mood says; "" is the usual answer.
func mailServer(t *testing.T, mood func(verb, text string) string) (address string, mails *atomic.Int32) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	mails = new(atomic.Int32)
	serve := func(c net.Conn) {
		defer c.Close()
		p := textproto.NewConn(c)
		_ = p.PrintfLine("220 hello")
		for {
			line, err := p.ReadLine()
			if err != nil {
				return
			}
			verb, _, _ := strings.Cut(strings.ToUpper(line), " ")
			answer, text := map[string]string{"QUIT": "221 bye"}[verb], line
			if verb == "DATA" {
				_ = p.PrintfLine("354 go on")
				body, _ := io.ReadAll(p.DotReader())
				text = string(body)
			}
			if says := mood(verb, text); says != "" {
				answer = says
			} else if verb == "DATA" {
				mails.Add(1)
			}
			if answer == "" {
				answer = "250 ok"
			}
			if _ = p.PrintfLine("%s", answer); verb == "QUIT" || strings.HasPrefix(answer, "421") {
				return
			}
		}
	}
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go serve(c)
		}
	}()
	return "smtp://" + l.Addr().String() + "/?from=box@example.com&to=boss+alerts@example.com&starttls=no&encryption=None&auth=None", mails
}

// TestMail: RFC 5321 has answers for now and answers for good, and a server that takes no pictures gets the text.
func TestMail(t *testing.T) {
	for _, c := range []struct {
		name, verb, answer string
		final              bool
		mails              int32
	}{
		{"takes all", "", "", false, 1},
		{"greylisted", "RCPT", "451 4.7.1 Greylisted, try again later", false, 0},
		{"too many in this session", "RCPT", "421 4.7.0 Too many messages, closing", false, 0},
		{"nobody of that name", "RCPT", "550 5.1.1 No such user", true, 0},
		{"no pictures", "picture", "552 5.3.4 attachments are not accepted here", false, 1},
	} {
		var mail string
		address, mails := mailServer(t, func(verb, text string) string {
			if verb == "DATA" {
				mail = text
			}
			if verb == c.verb || c.verb == "picture" && strings.Contains(text, "image/png") {
				return c.answer
			}
			return ""
		})
		m := message(odd)
		m.Picture = []byte(picture)
		_, err := service.New(nil).Send(t.Context(), address, m)
		f := (*service.Failure)(nil)
		if errors.As(err, &f); (err == nil) != (c.mails == 1) || (f != nil && f.Final) != c.final || mails.Load() != c.mails {
			t.Errorf("%s: %d mails, %+v", c.name, mails.Load(), err)
		}
		if c.mails == 1 && (!strings.Contains(mail, "Auto-Submitted: auto-generated") || !strings.Contains(mail, "<boss+alerts@example.com>")) {
			t.Errorf("%s: the head is\n%.500s", c.name, mail)
		}
	}
}

// TestMailHangs: a server that does not answer keeps nobody for longer than the caller waits.
func TestMailHangs(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0") // it never accepts
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := service.New(nil).Send(ctx, "smtp://"+l.Addr().String()+"/?from=a@b.c&to=d@e.f", message("warm")); err == nil {
		t.Error("a mail was taken by nobody")
	}
}
