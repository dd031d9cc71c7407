package spool

import "slices"

// Receipts are for a source without positions, such as MQTT. They identify the messages of a record, so that a
// redelivery is recognized after a crash. Like positions, they are stored in the record of their readings, and a
// checkpoint has all that are kept. The spool does not interpret them.
//
// On disk they are the position of the source receiptSource, which earlier releases carry along and ignore.
const receiptSource = "$receipts"

// ReceiptBytes is the size of one receipt.
const ReceiptBytes = 8

// ReceiptLog keeps the newest receipts, oldest first.
type ReceiptLog struct {
	Limit int // in bytes, at most MaxPosition
	bytes []byte
}

// Add appends receipts.
func (l *ReceiptLog) Add(receipts []byte) { l.bytes = l.Newest(append(l.bytes, receipts...)) }

// All returns a copy of the log.
func (l *ReceiptLog) All() []byte { return slices.Clone(l.bytes) }

// Newest returns as many of the last receipts as the log has room for.
func (l *ReceiptLog) Newest(receipts []byte) []byte {
	size := min(len(receipts), l.Limit)
	return receipts[len(receipts)-size/ReceiptBytes*ReceiptBytes:]
}

// WithReceipts returns the positions in their stored form, which includes the receipts.
func (ps Positions) WithReceipts(receipts []byte) Positions {
	if len(receipts) == 0 {
		return ps
	}
	return ps.With(Positions{{Source: receiptSource, At: string(receipts)}})
}

// CutReceipts is the inverse of WithReceipts. It reuses the memory of ps.
func (ps Positions) CutReceipts() (rest Positions, receipts []byte) {
	i := slices.IndexFunc(ps, func(p Position) bool { return p.Source == receiptSource })
	if i < 0 {
		return ps, nil
	}
	receipts = []byte(ps[i].At)
	return slices.Delete(ps, i, i+1), receipts
}

// ReceiptLimit returns how many bytes of receipts the spool keeps. They take only a small part of a segment, because a
// checkpoint that fills one would free the previous segment, and so cause the next checkpoint.
func (s *Spool) ReceiptLimit() int { return int(min(MaxPosition, s.cfg.SegmentBytes/8)) }

// Receipts returns the newest receipts. It includes those that are still on their way to the disk.
func (s *Spool) Receipts() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.receipts.All()
}

// AddReceipts stores receipts that come with no readings. It does not wait: the channel gets the result of the fsync.
func (s *Spool) AddReceipts(receipts []byte) <-chan error {
	return s.checkpointAfter(func() { s.receipts.Add(receipts) })
}

// attachReceipts adds receipts to a record and to the log. mu is held.
func (s *Spool) attachReceipts(r record, receipts []byte) record {
	r.receipts = s.receipts.Newest(receipts)
	s.receipts.Add(r.receipts)
	return r
}
