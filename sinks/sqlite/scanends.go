package sqlite

import (
	"slices"

	"signalbox/engine/batch"
	"signalbox/engine/column"
)

// A query with batch.Ends needs only the first and the last row of each device. Partitions are in order of time, and
// their chunks by device and time, so these rows are in the first and the last chunk that has the device, or in a delta.

// chunkID identifies a chunk of a table.
type chunkID struct {
	partition int64
	number    int
}

// deviceChunks finds the first and the last chunk of each device.
type deviceChunks struct {
	devices     *column.Dict
	first, last []chunkID // by code in devices
}

// add records that a chunk has rows of a device. Chunks must be added in their order.
func (c *deviceChunks) add(device []byte, k chunkID) {
	code := int(c.devices.CodeBytes(device))
	if code == len(c.first) {
		c.first = append(c.first, k)
		c.last = append(c.last, k)
	}
	c.last[code] = k
}

// skipInnerChunks sets s.inner to the chunks that have neither the first nor the last row of any device, if the query
// needs no other rows. It reads the dictionaries of the device column, so the device must be a single string column.
func (s *scan) skipInnerChunks() error {
	device := s.table.devicePositions()
	isString := len(device) == 1 && s.schema.Fields[device[0]].Type.Kind == column.String
	if !isString || !s.needsOnlyEnds(device) || s.request.Backwards {
		return nil
	}

	s.inner = map[chunkID]bool{}
	found := deviceChunks{devices: column.NewDict()}
	for _, p := range s.table.partitionsIn(s.span) {
		if err := s.listDevices(&source{partition: p}, device[0], &found); err != nil {
			return err
		}
		if err := s.checkInterrupt(); err != nil {
			return err
		}
	}
	for _, k := range slices.Concat(found.first, found.last) {
		delete(s.inner, k)
	}
	return nil
}

// listDevices adds the devices of a partition's chunks to found, and provisionally marks these chunks as inner. It
// leaves out the chunks whose dictionary does not tell which devices have selected rows, so those chunks are always
// read.
func (s *scan) listDevices(p *source, device int, found *deviceChunks) error {
	if !p.isTimed() || !s.hasOnlyCurrentRows(p) || s.table.sharesPlace(p.partition) {
		return nil
	}
	d, chunks, err := s.candidates(p)
	if err != nil || !slices.Equal(d.device(), []int{device}) {
		return err
	}

	used := make([]bool, len(s.schema.Fields))
	used[device] = true
	stats, err := s.statistics(d, used)
	if err != nil {
		return err
	}

	for _, k := range chunks {
		hasNull := stats.Cols[device].IsNull(statRows*k.index + statFirst) // NULL sorts first
		if hasNull || slices.ContainsFunc(k.filters, func(f batch.Range) bool { return f.Column != device }) {
			continue
		}

		id := chunkID{p.id, k.number}
		s.inner[id] = true
		err := s.withBlob(d.blobID(device, k.number), func(blob []byte) error {
			return eachString(blob, func(name []byte) { found.add(name, id) })
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// needsOnlyEnds reports whether the first and last row of each device answer the query.
func (s *scan) needsOnlyEnds(device []int) bool {
	other := func(ordinal int) bool {
		return !slices.Contains(device, s.sources[ordinal]) || s.edited.isConverted(s.sources[ordinal])
	}
	return s.request.Ends != nil && !slices.ContainsFunc(s.request.Ends.Keys, other)
}

// ends reduces a selection of rows, which are sorted by device, to the first and last of each device.
func ends(rows *column.Batch, selected []int32, device []int) []int32 {
	kept := selected[:0]
	for len(selected) > 0 {
		// Find the end of this device's rows. Subtracting 1 makes rows of the same device count as smaller.
		n, _ := slices.BinarySearchFunc(selected, selected[0], func(i, first int32) int {
			return compareRows(rows, int(i), rows, int(first), device) - 1
		})
		kept = append(kept, selected[0])
		if n > 1 {
			kept = append(kept, selected[n-1])
		}
		selected = selected[n:]
	}
	return kept
}
