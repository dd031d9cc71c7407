package lineage

import (
	"slices"

	"signalbox/engine/plan"
)

// AcrossDevices returns the reason why the rows of one device cannot be computed from that device's readings alone. It
// returns "" if they can.
func AcrossDevices(root plan.Node, scan func(*plan.Scan) Rows) (why string) {
	// plan.All visits inputs last, so the lowest cause wins, which explains the most.
	for n := range plan.All(root) {
		if cause := whyCombinesDevices(n, scan); cause != "" && Of(n, scan).Reads() {
			why = cause
		}
	}
	return why
}

// whyCombinesDevices says how one operator combines the rows of several devices, or returns "" if it does not.
func whyCombinesDevices(n plan.Node, scan func(*plan.Scan) Rows) string {
	// unless returns why, unless the keys of the operator include the device's key.
	unless := func(keys Rows, why string) string {
		if keys.Key() != nil {
			return ""
		}
		return why
	}

	switch n := n.(type) {
	case *plan.Aggregate:
		return unless(Of(n.Input, scan).Select(n.Keys), "aggregates across devices")
	case *plan.Analytic:
		return unless(Of(n.Input, scan).Select(n.Partition), "has an OVER across devices")
	case *plan.Dedup:
		keys := Of(n.Input, scan).filterCopies(func(_, c int) bool { return slices.Contains(n.Keys, c) })
		return unless(keys, "deduplicates across devices")
	case *plan.Limit:
		return "has a LIMIT across devices"
	case *plan.Single, *plan.SetOp, *plan.Recursive:
		return "compares the rows of all devices"
	case *plan.Join:
		left, right := Of(n.Left, scan), Of(n.Right, scan)
		if left.Reads() && right.Reads() {
			return unless(union(left.Select(n.LeftKeys), right.Select(n.RightKeys)), "joins different devices")
		}

		keepsLeft := n.Kind != plan.Inner && n.Kind != plan.Cross && n.Kind != plan.Right
		keepsRight := n.Kind == plan.Right || n.Kind == plan.Full
		needsAllDevices := (left.Reads() && keepsRight) || (right.Reads() && keepsLeft)
		if needsAllDevices {
			return "looks for the rows of a static table among all devices"
		}
	}
	return ""
}
