package main

import (
	"encoding/base64"
	"flag"
	"fmt"
	"net"
	"net/textproto"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/cookbook"
)

// receiveMail accepts one SMTP session and returns its message.
func receiveMail(l net.Listener) (message []byte) {
	c, err := l.Accept()
	if err != nil {
		return nil
	}
	defer c.Close()
	session := textproto.NewConn(c)
	for answer := "220 ready"; session.PrintfLine("%s", answer) == nil; answer = "250 ok" {
		line, err := session.ReadLine()
		if err != nil {
			break
		}
		if line == "DATA" && session.PrintfLine("354 continue") == nil {
			message, _ = session.ReadDotBytes()
		}
	}
	return message
}

// The cookbook's script runs unchanged, on the week in which Helsinki changed from UTC+2 to UTC+3.
func TestWeeklyReportRecipe(t *testing.T) {
	if os.Getenv("RUN_AS_SIGNALBOX") != "" {
		os.Args = flag.Args()
		main()
		os.Exit(0)
	}
	if _, err := exec.LookPath("curl"); err != nil || runtime.GOOS != "linux" {
		t.Skip("needs Linux and curl")
	}
	recipe := cookbook.Files(t, "reports/weekly-mail")
	u := newNodeUser(t, "CREATE STREAM bus (time TIMESTAMP, line STRING, passengers BIGINT);\n"+
		strings.Replace(recipe["pipeline.sql"], "2 years", "99 years", 1))
	readings := ""
	for i, utc := range []string{"03-24 21:59", "03-24 22:00", "03-31 20:59", "03-31 21:00"} {
		at, _ := time.Parse("2006-01-02 15:04", "2024-"+utc)
		readings += fmt.Sprintf("bus,line=55 passengers=%di %d\n", 10*i, at.UnixNano())
	}
	u.write("bus.lp", readings)
	u.runs("import bus bus.lp")

	server, mail := port(t), make(chan []byte, 1)
	defer server.Close()
	go func() { mail <- receiveMail(server) }()
	u.write("smtp", fmt.Sprintf("url = smtp://%s\nnoproxy = *\n", server.Addr()))
	self, _ := os.Executable()
	program := fmt.Sprintf("signalbox() { RUN_AS_SIGNALBOX=1 '%s' -test.run=%s signalbox \"$@\"; }\n", self, t.Name())
	t.Setenv("CREDENTIALS_DIRECTORY", u.dir)
	report := func(day string) ([]byte, error) {
		return exec.CommandContext(t.Context(), "sh", "-c", program+recipe["weekly-report"], "weekly-report", day).CombinedOutput()
	}
	if out, err := report("no date"); err == nil {
		t.Fatalf("a failed query was mailed: %s", out)
	}
	if out, err := report("2024-04-02"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	const want = "day,line,readings,peak\n2024-03-25,55,1,10\n2024-03-31,55,1,20\n"
	got := string(<-mail)
	if !strings.Contains(strings.ReplaceAll(got, "\n", ""), base64.StdEncoding.EncodeToString([]byte(want))+"--") {
		t.Errorf("the attachment is not\n%s\n%s", want, got)
	}
}
