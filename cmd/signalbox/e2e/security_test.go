package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"signalbox/core/client"
	"signalbox/core/client/admin"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// scp copies between the folders that stand for machines.
const scp = "#!/bin/sh\n# scp -r FROM HOST:TO\nto=\"$MACHINES/${3%%:*}/${3#*:}\"\nmkdir -p \"$(dirname \"$to\")\" && cp -r \"$2\" \"$to\"\n"

// threeServerCommands returns the first commands under the heading "Three servers" of a page.
func threeServerCommands(t *testing.T, page string) string {
	doc, err := os.ReadFile("../../../" + page)
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)## Three servers.*?```sh\n(.*?)```").FindSubmatch(doc)
	if block == nil {
		t.Fatalf("%s has no commands for three servers", page)
	}
	return string(block[1])
}

// TestTenCommands runs the manual's commands for three bare servers and an agent, with a folder for each machine, and
// on 127.0.0.x instead of 10.0.0.x.
func TestTenCommands(t *testing.T) {
	script := "# on core1\n" + threeServerCommands(t, "docs/install.md") + threeServerCommands(t, "docs/security.md")
	bin, err := programs()
	if err != nil {
		t.Fatal(err)
	}
	dir, port := t.TempDir(), fmt.Sprint(devservices.FreePort(t))
	tools := filepath.Join(dir, "tools")
	if err := os.Mkdir(tools, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(tools, "scp"), []byte(scp), 0o700); err != nil {
		t.Fatal(err)
	}
	var wait []string // of what runs in the foreground
	machine, code, count := "", "", 0
	for line := range strings.Lines(script) {
		line = strings.TrimSpace(line)
		if where, ok := strings.CutPrefix(line, "# on "); ok {
			machine = map[string]string{"core1": "127.0.0.1", "core2": "127.0.0.2", "core3": "127.0.0.3", "the bus": "bus"}[strings.Split(where, ",")[0]]
			continue
		}
		count++
		home := filepath.Join(dir, machine)
		if err := os.MkdirAll(home, 0o700); err != nil {
			t.Fatal(err)
		}
		line = strings.NewReplacer("10.0.0.", "127.0.0.", ":7400", ":"+port, "--data-dir /", "--data-dir "+home+"/", "CODE", code).Replace(line)
		if strings.HasPrefix(line, "signalbox-core ") || strings.HasPrefix(line, "signalbox-edge --") {
			args := strings.Fields(line)
			if strings.HasPrefix(line, "signalbox-edge") {
				args = append(args, "--http", "")
			}
			p := newProcess(t, machine, args[0], home, args[1:]...)
			p.start()
			wait = append(wait, machine)
			continue
		}
		run := func(ctx context.Context) error {
			cmd := exec.CommandContext(ctx, "sh", "-c", line)
			cmd.Dir, cmd.Env = home, append(os.Environ(), "PATH="+tools+":"+bin+":"+os.Getenv("PATH"), "MACHINES="+dir)
			var errs strings.Builder
			cmd.Stderr = &errs
			out, err := cmd.Output()
			if err != nil {
				return fmt.Errorf("%s: %w: %s", line, err, errs.String())
			}
			code = strings.TrimSpace(string(out))
			return nil
		}
		if len(wait) == 0 {
			if err := run(t.Context()); err != nil {
				t.Fatal(err)
			}
			continue
		}
		eventually(t, line, run) // somebody would wait until the servers say that they run
		if strings.HasPrefix(line, "signalbox token") {
			t.Setenv("SIGNALBOX_TOKEN", code)
		}
	}
	if count > 10 {
		t.Errorf("these are %d commands", count)
	}
	core := admin.NewWith("https://127.0.0.3:"+port, client.Access{CA: filepath.Join(dir, "127.0.0.1", "ca.pem")})
	eventually(t, "three nodes and the agent", func(ctx context.Context) error {
		s, err := core.Status(ctx)
		if err != nil {
			return err
		}
		if len(s.Nodes) != 3 || !s.Nodes[0].Ready || !s.Nodes[1].Ready || !s.Nodes[2].Ready || len(s.Agents) != 1 || s.Agents[0].ID != "bus1" || s.Nodes[0].CertificateEnds == "" {
			return fmt.Errorf("%+v %+v", s.Nodes, s.Agents)
		}
		return nil
	})
}

// TestLogin is a person who opens the page of a node on a network: a token that is wrong, one that is right, the page that was asked for, and out again.
func TestLogin(t *testing.T) {
	suite.Part(t, "browser")
	dir, addr := t.TempDir(), devservices.FreeAddress(t)
	mustRun(t, "signalbox", "cert", "ca", "--dir", dir)
	mustRun(t, "signalbox", "cert", "node", "--dir", dir, "core1=127.0.0.1")
	data := filepath.Join(dir, "core1")
	newProcess(t, "core1", "signalbox-core", dir, "--listen", addr, "--data-dir", data, "--http", "plain").start()
	secret := ""
	eventually(t, "a token", func(context.Context) error {
		out, errs, err := run(t, "signalbox", "token", "create", "ann", "--data-dir", data)
		if secret = strings.TrimSpace(out); err != nil {
			err = fmt.Errorf("%w: %s", err, errs)
		}
		return err
	})
	b := openBrowser(t, "http://"+addr+"/#/tables")
	shows := func(what, script string) {
		t.Helper()
		eventually(t, what, func(context.Context) error {
			ok, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](script))
			if err == nil && !ok {
				text, _ := chromedp.Run(b.ctx, chromedp.Evaluate[string]("location.href + ' ' + document.body.innerText.slice(0, 300)"))
				err = fmt.Errorf("the page shows %s", text)
			}
			return err
		})
	}
	logIn := func(token string) {
		t.Helper()
		if _, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool](fmt.Sprintf("document.getElementById('token').value = %q; document.querySelector('form button').click(); true", token))); err != nil {
			t.Fatal(err)
		}
	}
	const asked = "location.pathname === '/login.html' && document.activeElement.id === 'token' && !document.querySelector('form button').disabled"
	shows("the question for a token", asked)
	logIn("sbx_wrong")
	shows("what is wrong", "document.getElementById('said').textContent.includes('not valid')")
	logIn(secret)
	shows("the page that was asked for, and the way out", "location.pathname === '/' && location.hash === '#/tables' && document.querySelector('.switches button[title^=\"ann\"]') !== null")
	if seen, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("document.cookie")); err != nil || seen != "" {
		t.Errorf("a script can read the cookie: %q %v", seen, err)
	}
	if _, err := chromedp.Run(b.ctx, chromedp.Evaluate[bool]("document.querySelector('.switches button[title^=\"ann\"]').click(); true")); err != nil {
		t.Fatal(err)
	}
	shows("the question again", asked)
	if err := chromedp.Do(b.ctx, chromedp.Navigate("about:blank"), chromedp.Navigate("http://"+addr+"/login.html#"+secret)); err != nil {
		t.Fatal(err)
	}
	shows("the page, without the token of the link", "location.pathname === '/' && location.hash === '' && document.querySelector('.switches button[title^=\"ann\"]') !== null")
}
