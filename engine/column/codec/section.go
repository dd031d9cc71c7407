package codec

// A section is a part of a stream that a reader can skip without knowing its format. It consists of length-prefixed
// pieces and an empty one at the end, so the writer need not buffer it.

// Section writes the output of write as a section.
func (w *Writer) Section(write func(*Writer)) {
	inner := NewWriter(pieceWriter{w})
	write(inner)
	w.Fail(inner.Flush())
	w.Bytes(nil)
}

// pieceWriter writes each buffer as a piece of a section. Writer.Flush passes it no empty buffer.
type pieceWriter struct{ to *Writer }

func (p pieceWriter) Write(piece []byte) (int, error) {
	p.to.Bytes(piece)
	return len(piece), p.to.Err()
}

// Section reads a section, and lets read decode its contents. r fails unless read takes exactly all of them.
func (r *Reader) Section(read func(*Reader)) {
	var contents []byte
	for piece := r.Bytes(); len(piece) > 0; piece = r.Bytes() {
		contents = append(contents, piece...)
	}
	if r.err != nil {
		return
	}

	inner := NewReader(contents, r.what)
	read(inner)
	r.err = inner.End()
}
