package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"signalbox/core/api"
	"signalbox/core/client/admin"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
	"signalbox/internal/routine"
)

const (
	// catchUpStall is how long the command waits without progress before it gives up. The node keeps catching up.
	catchUpStall = 30 * time.Minute

	catchUpPoll        = 500 * time.Millisecond
	catchUpReportEvery = 5 * time.Second
	directStatusWait   = 5 * time.Second
)

// replaceMember adds node (NAME or NAME=HOST:PORT), waits until it has all data, and then removes old. It can be
// repeated after an interruption at any point.
func replaceMember(ctx context.Context, core *admin.Client, out io.Writer, old, node string) error {
	name, _, _ := strings.Cut(node, "=")
	s, err := core.Status(ctx)
	if err != nil {
		return err
	}
	// If neither node is a member, old is probably mistyped. Only a member's answer shows that.
	if !isMember(s, old) && !isMember(s, name) && isMember(s, s.Node) {
		return errcode.Errorf(errcode.NotFound, "%s is not a member: see signalbox cluster status", old)
	}

	if err := addMember(ctx, core, out, node); err != nil {
		return fmt.Errorf("%s was not removed: %w", old, err)
	}
	if old == name { // the leader has removed the previous member of that name
		return nil
	}

	err = removeMember(ctx, core, out, old)
	if errcode.Of(err) == errcode.NotFound {
		fmt.Fprintf(out, "%s is not a member: nothing to remove\n", old)
		return nil
	}
	return err
}

func isMember(s *api.Status, name string) bool {
	return slices.ContainsFunc(s.Nodes, func(n api.NodeStatus) bool { return n.ID == name && n.Role != "no member" })
}

// addMember adds node (NAME or NAME=HOST:PORT), and waits until it is a voter and has the results and the history.
func addMember(ctx context.Context, core *admin.Client, out io.Writer, node string) error {
	name, addr, _ := strings.Cut(node, "=")
	if err := core.ChangeMembers(ctx, api.MemberChange{Do: api.AddMember, Node: name, Address: addr}); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s was added and is catching up\n", name)

	data, err := awaitMember(ctx, core, out, name)
	switch {
	case err != nil:
		return err
	case data == nil:
		fmt.Fprintf(out, "warning: cannot confirm that %s has the results and the history: "+
			"an older release is running, and the node does not answer this command directly\n", name)
	case data.LostResults != "":
		return errcode.Errorf(errcode.Conflict, "%s votes, but its results are incomplete: %s. Stop it, delete its "+
			"results.db, start it and repeat this command. If that recurs, raise outbox_bytes", name, data.LostResults)
	case data.HistoryUnreachable > 0:
		fmt.Fprintf(out, "warning: no reachable node has the readings of %d log entries\n", data.HistoryUnreachable)
	}

	fmt.Fprintf(out, "%s has caught up and votes\n", name)
	return nil
}

// awaitMember prints the progress of a new member until it has caught up, or has made no progress for catchUpStall. It
// returns the member's last report on its data, or nil if there is none.
func awaitMember(ctx context.Context, core *admin.Client, out io.Writer, name string) (*api.NodeData, error) {
	// last is the state at the previous poll, and moved is when the member last made progress. printed is the state
	// that the user last saw, at the time reported.
	var last, printed string
	moved := time.Now()
	reported := time.Now().Add(time.Second - catchUpReportEvery) // the first report is due after a second
	for {
		data, state := memberProgress(ctx, core, name)
		if state == "" {
			return data, nil
		}

		if state != printed && time.Since(reported) >= catchUpReportEvery {
			text.Fprintf(out, "%s: %s\n", name, state)
			printed = state
			reported = time.Now()
		}

		copying := data != nil && data.Copy != nil // the node itself ends a copy that stalls
		if state != last || copying {
			last = state
			moved = time.Now()
		}
		if time.Since(moved) > catchUpStall || !routine.Pause(ctx, catchUpPoll) {
			return nil, errcode.Errorf(errcode.Unavailable, "%s has not caught up (%s). It continues in the background: "+
				"see signalbox cluster status, then repeat this command", name, state)
		}
	}
}

// memberProgress returns a new member's report on its data, if known, and describes what the member is waiting for.
// state is "" once it has caught up.
func memberProgress(ctx context.Context, core *admin.Client, name string) (data *api.NodeData, state string) {
	s, err := core.Status(ctx)
	if err != nil {
		return nil, err.Error()
	}

	i := slices.IndexFunc(s.Nodes, func(n api.NodeStatus) bool {
		return n.ID == name && n.Role != "no member" && (n.Reachable == nil || *n.Reachable)
	})
	if i < 0 {
		return nil, "not reachable from " + s.Node
	}

	n := s.Nodes[i]
	onlyLacksData := n.Data != nil && n.Data.Incomplete == n.Problem
	if (!n.Ready && !onlyLacksData) || n.Role == "learner" {
		return nil, fmt.Sprintf("receiving the log, at entry %d", n.Index)
	}

	if n.Data == nil {
		n.Data = askNodeData(ctx, core.At(n.Address))
	}
	return n.Data, copyProgress(n.Data)
}

// askNodeData asks a node directly, because 0.3.0 and earlier neither report nor relay NodeData. It returns nil if the
// node does not answer.
func askNodeData(ctx context.Context, node *admin.Client) *api.NodeData {
	ctx, cancel := context.WithTimeout(ctx, directStatusWait)
	defer cancel()
	s, err := node.Status(ctx)
	if err != nil {
		return nil
	}

	for _, n := range s.Nodes {
		if n.Self && n.Data != nil {
			return n.Data
		}
	}

	// The node reports no NodeData, so derive it from its SQLite sink and the gaps in its history.
	data := &api.NodeData{}
	for _, k := range s.Sinks {
		if k.Name == "sqlite" && k.UpTo == 0 {
			data.NeedsResults = true
			data.Error = k.LastError
		}
	}
	if s.Coverage != nil {
		for _, hole := range s.Coverage.Holes {
			data.HistoryPending += hole.Last - hole.First + 1
		}
	}
	return data
}

// copyProgress describes the results and history that a node still lacks, or returns "" if there is nothing to report.
func copyProgress(d *api.NodeData) string {
	if d == nil {
		return ""
	}
	var parts []string
	switch c := d.Copy; {
	case c != nil && c.Pass == 0:
		parts = append(parts, "verifying "+size(c.Total)+" of results")
	case c != nil:
		parts = append(parts,
			fmt.Sprintf("copying results from %s, pass %d: %s of %s", c.From, c.Pass, size(c.Done), size(c.Total)))
	case d.NeedsResults:
		parts = append(parts, "waiting for a copy of the results")
	case d.ResultsLag > 0:
		parts = append(parts, fmt.Sprintf("writing results: %d log entries left", d.ResultsLag))
	}
	if d.Error != "" {
		parts = append(parts, "last error: "+d.Error)
	}
	if d.HistoryPending > 0 {
		parts = append(parts, fmt.Sprintf("copying history: %d log entries left", d.HistoryPending))
	}
	return strings.Join(parts, "; ")
}
