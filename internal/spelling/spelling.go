// Package spelling compares names, for hints such as "did you mean". The callers provide the candidates and the
// wording.
package spelling

// maxName is how many bytes of a name are compared. It bounds the work, which is quadratic in the length.
const maxName = 64

// Distance returns the edit distance between the first maxName bytes of a and b. An edit inserts, removes or replaces a
// byte, or swaps two neighbouring bytes (optimal string alignment).
func Distance(a, b string) int {
	a, b = a[:min(len(a), maxName)], b[:min(len(b), maxName)]

	// Only the last three rows of the distance matrix are needed, so they rotate.
	rows := [3][]int{make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)}
	for j := range rows[0] {
		rows[0][j] = j
	}

	for i := 1; i <= len(a); i++ {
		prev2 := rows[(i+1)%3]
		prev := rows[(i+2)%3]
		cur := rows[i%3]
		cur[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			cur[j] = min(prev[j]+1, cur[j-1]+1, prev[j-1]+cost)
			transposed := i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1]
			if transposed {
				cur[j] = min(cur[j], prev2[j-2]+1)
			}
		}
	}
	return rows[len(a)%3][len(b)]
}
