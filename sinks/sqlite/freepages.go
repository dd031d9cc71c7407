package sqlite

import (
	"context"
	"database/sql"
	"encoding/binary"
	"fmt"
)

// freePages has, for each page of the freelist, how many of its first bytes matter. SQLite does not clear the others,
// so they may hold deleted rows. See https://sqlite.org/fileformat2.html#the_freelist.
type freePages map[uint32]int

const (
	firstTrunkOffset = 32 // in the file's header
	trunkHead        = 8  // the next trunk page, and the number of leaf pages that follow
)

func readFreePages(ctx context.Context, tx *sql.Tx) (freePages, error) {
	var page []byte
	read := func(number uint32) error {
		return tx.QueryRowContext(ctx, "SELECT data FROM sqlite_dbpage WHERE pgno = ?", number).Scan(&page)
	}
	if err := read(1); err != nil {
		return nil, err
	}
	free := freePages{}
	for trunk := binary.BigEndian.Uint32(page[firstTrunkOffset:]); trunk != 0; trunk = binary.BigEndian.Uint32(page) {
		if err := read(trunk); err != nil {
			return nil, err
		}
		end := trunkHead + 4*int64(binary.BigEndian.Uint32(page[4:]))
		if _, cycle := free[trunk]; cycle || end > int64(len(page)) {
			return nil, fmt.Errorf("%w: page %d of its freelist", errDamaged, trunk)
		}
		free[trunk] = int(end)
		for at := trunkHead; at < int(end); at += 4 {
			free[binary.BigEndian.Uint32(page[at:])] = 0
		}
	}
	return free, nil
}

// blank clears what is unused of a page, if it is free.
func (f freePages) blank(number uint32, page []byte) {
	if used, free := f[number]; free {
		clear(page[used:])
	}
}
