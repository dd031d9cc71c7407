package routine

import "time"

// Backoff is a pause between attempts that doubles from First to Max. Both may be changed between attempts.
type Backoff struct {
	First, Max time.Duration

	last time.Duration // what Next has returned last; 0 after Reset
}

// Next returns the pause after one more failure.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(b.First, 2*b.last), b.Max)
	return b.last
}

// Reset makes the pauses begin again at First.
func (b *Backoff) Reset() { b.last = 0 }

// After returns the pause after so many failures in a row. It is for a caller that counts them anyway.
func (b Backoff) After(failures int) time.Duration {
	b.Reset()
	for i := 0; i < failures && b.last < b.Max; i++ {
		b.Next()
	}
	return b.last
}

// Jitter returns between half of a pause and one and a half times as much, so that clients that have failed together
// do not retry together. random is rand.Int64N, or that method of a seeded generator.
func Jitter(pause time.Duration, random func(int64) int64) time.Duration {
	return pause/2 + time.Duration(random(int64(pause)))
}
