package api

import "signalbox/engine/batch"

// smallAnswer is the size in bytes up to which one result per connection is delivered although the pool is full.
const smallAnswer = 256 << 10

// Keep frees the query slot and charges the rows to the memory pool until Close. Call it once, before the rows are
// sent. The argument only says that the connection holds no other result: a smallAnswer is then accepted even if the
// pool is full. See memory.Share.Keep for evict.
func (a *Answer) Keep(only bool, evict func()) error {
	// The slot is freed last, because the query that takes it over needs the working memory.
	defer a.Wait()
	if a.share == nil {
		return nil
	}

	bytes := batch.Bytes(a.Rows)
	if err := a.share.Keep(bytes, evict); err != nil && (!only || bytes > smallAnswer) {
		return err
	}
	return nil
}

// Touch notes that the client is still reading.
func (a *Answer) Touch() {
	if a.share != nil {
		a.share.Touch()
	}
}
