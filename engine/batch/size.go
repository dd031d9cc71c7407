package batch

import "signalbox/engine/column"

// Bytes estimates the memory that a result keeps alive, as Options.MaxBytes counts it.
func Bytes(b *column.Batch) int64 { return new(guard).batchBytes(b) }
