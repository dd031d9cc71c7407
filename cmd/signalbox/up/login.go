package up

import (
	"context"
	"fmt"
	"os"
	"time"

	"golang.org/x/term"

	"signalbox/internal/routine"
)

// announceLogin waits until a node that admitted local browsers needs a login, and then prints how to get one. That
// is soon after the start, or when somebody creates the first token.
func (r *run) announceLogin(ctx context.Context, dataDir string) {
	for !r.node.HadLogin() {
		if !routine.Pause(ctx, 250*time.Millisecond) {
			return
		}
	}

	text := r.tokenHint(dataDir)
	if !mayReachJournal(os.Stdout) { // readers of the journal need not be admins of Signalbox
		text = fmt.Sprintf("  login  as admin, once within an hour: %s\n", r.node.AdminLink()) + text
	}
	fmt.Fprintf(r.Out, "The web UI needs a login.\n%s\n", text)
}

// mayReachJournal reports whether what is written to out may end up in systemd's journal. systemd sets JOURNAL_STREAM
// for its services, but the terminals of a desktop inherit that variable too.
func mayReachJournal(out *os.File) bool {
	return os.Getenv("JOURNAL_STREAM") != "" && !term.IsTerminal(int(out.Fd()))
}

// tokenHint returns the line that says how to create a token.
func (r *run) tokenHint(dataDir string) string {
	return fmt.Sprintf("  login  with a token: %s token create NAME --role read --data-dir %s\n", r.Program, dataDir)
}
