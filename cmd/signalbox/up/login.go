package up

import (
	"context"
	"fmt"
	"os"
	"time"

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
	// systemd sets this variable if the output goes to the journal, whose readers need not be admins of Signalbox.
	if os.Getenv("JOURNAL_STREAM") == "" {
		text = fmt.Sprintf("  login  as admin, once within an hour: %s\n", r.node.AdminLink()) + text
	}
	fmt.Fprintf(r.Out, "The web UI needs a login.\n%s\n", text)
}

// tokenHint returns the line that says how to create a token.
func (r *run) tokenHint(dataDir string) string {
	return fmt.Sprintf("  login  with a token: %s token create NAME --role read --data-dir %s\n", r.Program, dataDir)
}
