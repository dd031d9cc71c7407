package central

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"io"

	"signalbox/edge/wire"
)

// Download collects the chunks of the version that the core offered last, for one part of the configuration. It resumes
// on the next connection.
type Download struct {
	offer *wire.Chunk // nil before the first offer
	data  []byte      // the compressed bytes received so far
	asked bool        // a request for the next chunk is outstanding
}

// Take processes an offer or a chunk, and reports whether it belongs to a new version, which restarts the download.
func (d *Download) Take(c *wire.Chunk) (isNew bool) {
	isNew = d.offer == nil || d.offer.Version != c.Version || d.offer.Size != c.Size
	if isNew {
		*d = Download{offer: c}
	}

	// An offer has no data, and allows a new request. A chunk is ignored unless it continues the data.
	if len(c.Data) == 0 || (c.Offset == len(d.data) && c.Offset < c.Size) {
		d.data = append(d.data, c.Data...)
		d.asked = false
	}
	return isNew
}

// Desired returns the offered version, or the effective one before the first offer.
func (d *Download) Desired(effective string) string {
	if d.offer == nil {
		return effective
	}
	return d.offer.Version
}

// Complete reports whether the offered version has arrived.
func (d *Download) Complete() bool { return len(d.data) >= d.offer.Size }

// Next returns the request for the next chunk, or nil if a request is outstanding.
func (d *Download) Next() *wire.Fetch {
	if d.asked {
		return nil
	}
	d.asked = true
	return &wire.Fetch{Part: d.offer.Part, Version: d.offer.Version, Offset: len(d.data)}
}

// Body decompresses a complete download. If the data is corrupt, it is discarded, so that the download starts over.
func (d *Download) Body() (body []byte, err error) {
	if len(d.data) == 0 {
		return nil, nil
	}

	r, err := zlib.NewReader(bytes.NewReader(d.data))
	if err == nil {
		body, err = io.ReadAll(io.LimitReader(r, wire.MaxPartBytes+1))
	}
	switch {
	case err != nil:
		d.data = nil
		return nil, fmt.Errorf("download: %w", err)
	case len(body) > wire.MaxPartBytes:
		return nil, fmt.Errorf("it has more than %d bytes (MaxPartBytes)", wire.MaxPartBytes)
	}
	return body, nil
}
