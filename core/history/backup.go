package history

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
)

// SavedAs is the name that a file written by Save must have in the directory of a new Store.
const SavedAs = "0-saved" + suffix

// Save writes a backup file with the newest readings up to the entry upTo, limited to about most bytes. The file ends
// with the horizons of the readings that it leaves out. Holes stay holes. Under the name SavedAs, the file is the
// history of a new node.
func (v *View) Save(w io.Writer, upTo uint64, most int64) error {
	if slices.ContainsFunc(v.forgotten, func(f Forgotten) bool { return f.replacesAfter(upTo) }) {
		return errcode.Errorf(errcode.Conflict, "an import has completed readings during the backup: repeat it afterwards")
	}

	// Choose the blocks. The backup leaves out the blocks that end at or before the entry trimmed.
	all := Gap{0, upTo}
	trimmed := upTo
	list := v.newestBlocks(all, most)
	if n := len(list); n > 0 && list[n-1].head.first > upTo {
		list = list[:n-1]
	}
	if len(list) > 0 {
		trimmed = min(upTo, list[0].head.last-1)
	}

	start := magic
	if slices.ContainsFunc(list, func(x *blockRef) bool { return !isRowBlock(x) }) {
		start = columnarMagic
	}
	if _, err := io.WriteString(w, start); err != nil {
		return err
	}

	if err := v.send(w, list, all); err != nil {
		return err
	}

	// The trailer lists the omitted blocks together with the entries that were absent already.
	absent := v.summarize(trimmed)
	for _, a := range v.absent.touching(all) {
		absent = absent.with(a.within(hole{Gap{a.After, min(a.UpTo, upTo)}, math.MaxInt64}))
	}
	if len(absent) == 0 {
		return nil
	}

	trailer := encoded{body: wire.AppendRecord(nil, &absent)}
	return writeAll(w, trailer.prefix(), trailer.body)
}

// Lacks describes the readings that Save omits because of holes and damage, rather than because of retention or the
// size limit. It returns "" if there are none.
func (v *View) Lacks(upTo uint64, most int64) string {
	wanted := Gap{0, upTo}
	if list := v.newestBlocks(wanted, most); len(list) > 0 && list[0] != v.at(0) {
		wanted.After = list[0].head.after
	}

	var reasons []string
	if i := slices.IndexFunc(v.gaps(), wanted.overlaps); i >= 0 {
		reasons = append(reasons, fmt.Sprintf("%s had not been repaired yet", v.holes[i].Gap))
	}
	for _, a := range slices.Backward(v.absent.touching(wanted)) {
		if a.lost {
			reasons = append(reasons, "some received up to "+text.Timestamp(a.arrived)+" were lost to damage or a full disk")
			break
		}
	}
	return strings.Join(reasons, ", and ")
}

// Verify checks a file that Save wrote up to the entry upTo. It fails if a block is damaged, or if entries are missing
// after the oldest one.
func Verify(r io.Reader, upTo uint64) error {
	start := make([]byte, len(magic))
	if _, err := io.ReadFull(r, start); err != nil || !isMagic(start) {
		return errors.New("it is not a history file")
	}

	var ranges []Gap
	var absent absences
	for last := uint64(0); ; {
		e, err := readBlock(r, maxBlock)
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil && e.isTrailer() {
			err = absent.decode(e.body)
		} else if err == nil {
			e.head.link(last)
			ranges = append(ranges, e.head.covers())
			_, err = e.decode(&Ask{Streams: []string{}})
		}
		if err != nil {
			return fmt.Errorf("the block behind log entry %d is damaged: %w", last, err)
		}
		last = e.head.last
	}

	for _, g := range uncovered(ranges, absent, upTo) {
		if g.After > 0 {
			return fmt.Errorf("%s are missing", g)
		}
	}
	return nil
}
