package civil

// Reach returns the smallest distance in µs at which same is false, such as from a time to the end of its month. same
// must be true for 0. If it is still true at limit, Reach gives up and returns a larger distance.
func Reach(limit int64, same func(distance int64) bool) int64 {
	// Search outwards in doubling steps before bisecting, because a value such as the hour of the day repeats.
	inside := int64(0)
	outside := int64(1)
	for outside <= limit && same(outside) {
		inside = outside
		outside = 2 * outside
	}

	for outside-inside > 1 {
		if middle := (inside + outside) / 2; same(middle) {
			inside = middle
		} else {
			outside = middle
		}
	}
	return outside
}
