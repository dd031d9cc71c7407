// Package lists has generic helpers for slices.
package lists

// Map returns the result of f for each element. The result is never nil.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func Map[S, T any](list []S, f func(S) T) []T {
	out := make([]T, len(list))
	for i, x := range list {
		out[i] = f(x)
	}
	return out
}

// Reserve is like slices.Grow, but at least doubles the length when it reallocates. The built-in append grows a long
// slice by only a quarter, and so allocates five times the final size in total.
func Reserve[T any](list []T, n int) []T {
	if len(list)+n <= cap(list) {
		return list
	}
	return append(make([]T, 0, len(list)+max(n, len(list))), list...)
}
