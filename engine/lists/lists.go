// Package lists makes lists of lists. It promises nothing that a loop would not, and refuses to know what is in them.
package lists

// Map returns f of each member; it is never nil.
func Map[S, T any](list []S, f func(S) T) []T {
	out := make([]T, len(list))
	for i, x := range list {
		out[i] = f(x)
	}
	return out
}

// Reserve is slices.Grow, but doubles the capacity. Append adds only a quarter to a long list, and so allocates five
// times its final size.
func Reserve[T any](list []T, n int) []T {
	if len(list)+n <= cap(list) {
		return list
	}
	return append(make([]T, 0, len(list)+max(n, len(list))), list...)
}
