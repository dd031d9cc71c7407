package logging

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
)

func TestTextCannotForgeALine(t *testing.T) {
	const forged = "x\ntime=now level=ERROR msg=forged\r\x1b[2J\u2028"
	for _, format := range []string{"text", "json"} {
		var out strings.Builder
		log := Settings{Format: format}.New(&out)
		log.Warn(forged, "topic", forged)
		fmt.Fprintln(Writer(log), forged)
		if got := out.String(); strings.Count(got, "\n") != 2 || strings.ContainsAny(got, "\r\x1b\u2028") {
			t.Errorf("%s: %q", format, got)
		}
	}
}

func TestRaftKeepsItsLevelAndRepeatsAreCounted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var out strings.Builder
		raft := Writer(Settings{Level: "error"}.New(&out))
		for i := range 61 {
			fmt.Fprintf(raft, "T%d [WARN]  raft: slow\n", i)
			fmt.Fprintf(raft, "T%d [ERROR] raft: unreachable\n", i)
			time.Sleep(time.Second)
		}
		got := out.String()
		if strings.Count(got, "\n") != 2 || !strings.HasSuffix(got, "ERROR msg=unreachable library=raft repeated=59\n") {
			t.Error(got)
		}
	})
}

func TestUnknownSettingsAreRefused(t *testing.T) {
	for _, s := range []Settings{{Level: "loud"}, {Format: "xml"}} {
		if s.Validate() == nil {
			t.Errorf("%+v is accepted", s)
		}
	}
}
