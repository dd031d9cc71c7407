package reduce

import (
	"errors"
	"math"

	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/spool"
	"signalbox/edge/wire"
	"signalbox/engine/column/codec"
)

const checkpointFile = "checkpoint"

// checkpoint is the stored form of a machine, in which the program is text and each engine is a snapshot. The file has
// four frames: Fields, laterFields, deviceFields and levelFields.
type checkpoint struct {
	*machine
	setting wire.Reduce
	saved   []savedVersion
}

// savedVersion is the stored form of a version.
type savedVersion struct {
	version
	name, script string
	snapshot     []byte
	sampling     []byte // see engine.SamplingFields
}

// Fields implements wire.Record.
func (c *checkpoint) Fields(f *wire.Fields) {
	settingFields(f, &c.setting)
	wire.Uint(f, &c.setAt, &c.at.Entry, &c.at.Piece, &c.samples)
	wire.Uint(f, &c.counts.Late, &c.counts.Failed, &c.counts.Dropped, &c.counts.Estimated)
	f.String(&c.counts.Failure, &c.suspended)
	f.Strings(&c.sent)
	f.Int(&c.clock)
	c.lost.Fields(f)

	wire.List(f, &c.inputs, math.MaxInt, "streams", func(in **input) {
		if *in == nil {
			*in = &input{}
		}
		(*in).fields(f)
	})

	wire.List(f, &c.outbox, math.MaxInt, "outputs", func(o *Output) {
		wire.Uint(f, &o.ID.Entry, &o.ID.Piece)
		f.Nested("output", &o.data)
	})

	wire.List(f, &c.saved, math.MaxInt, "tables", func(v *savedVersion) {
		f.String(&v.name, &v.script)
		f.Bool(&v.started)
		wire.Uint(f, &v.index)
		f.Int(&v.from, &v.until, &v.clock, &v.tick, &v.sampled, &v.low, &v.hold, &v.bytes)
		v.strides.fields(f)
		f.Bytes(&v.snapshot)
	})
}

// laterFields passes the second frame of the file, which release 0.6.0 did not write. Its gap replaces that of the first
// frame, where releases 0.7.0 to 0.9.0 stored one that only 0.6.0 should see.
func (c *checkpoint) laterFields(f *wire.Fields) {
	f.String(&c.setting.Late)
	c.lost.Fields(f)
	c.recent.fields(f)
	c.losses.fields(f)

	for i := range c.saved {
		c.saved[i].last.fields(f)
		f.Bytes(&c.saved[i].sampling)
	}
}

// deviceFields passes the fields that release 0.8.0 does not know. They are the third frame of the file, which that
// release ignores.
func (c *checkpoint) deviceFields(f *wire.Fields) {
	for i := range c.saved {
		c.saved[i].early.fields(f)
		c.saved[i].failing.fields(f)
	}
}

// levelFields passes the fourth frame of the file, which release 0.9.0 ignores and does not write.
func (c *checkpoint) levelFields(f *wire.Fields) { f.Bool(&c.corrects) }

// laterFrames lists the frames after the first.
func (c *checkpoint) laterFrames() []wire.RecordFunc {
	return []wire.RecordFunc{c.laterFields, c.deviceFields, c.levelFields}
}

// encode returns the content of the checkpoint file.
func (m *machine) encode() ([]byte, error) {
	c := checkpoint{machine: m, setting: m.program.Setting}
	for _, v := range m.versions {
		snapshot, err := v.snapshot()
		if err != nil {
			return nil, err
		}
		sampling := codec.Appended(nil, v.engine.SamplingFields)
		c.saved = append(c.saved, savedVersion{*v, v.Name, v.Script, snapshot, sampling})
	}

	b := frame(&c)
	for _, fields := range c.laterFrames() {
		b = append(b, frame(fields)...)
	}
	return b, nil
}

// decodeMachine restores a machine from the content of the checkpoint file.
func decodeMachine(b []byte) (*machine, error) {
	c := checkpoint{machine: newMachine()}
	first := unframe(b)
	err := wire.ReadRecord(first, "checkpoint", &c)
	if err != nil {
		return nil, err
	}

	for i := range c.saved {
		c.saved[i].last = lastSamples{}
		c.saved[i].early.devices = map[uint64]*deviceProgress{}
	}

	rest := b[headerBytes+len(first):]
	for _, fields := range c.laterFrames() {
		if len(rest) == 0 { // an earlier release wrote the file, without the remaining frames
			break
		}
		record := unframe(rest)
		if err := wire.ReadRecord(record, "checkpoint", fields); err != nil {
			return nil, err
		}
		rest = rest[headerBytes+len(record):]
	}

	for _, saved := range c.saved {
		p, err := reducesql.Compile(wire.Reduce{SQL: saved.script, Send: []string{saved.name}})
		if err != nil {
			return nil, err
		}
		v := saved.version
		v.Table = p.Table(saved.name)
		v.Script = saved.script

		if v.engine, err = restoreEngine(saved.snapshot); err != nil {
			return nil, err
		}
		if len(saved.sampling) > 0 {
			v.engine.SamplingFields(&codec.Fields{R: codec.NewReader(saved.sampling, "checkpoint")})
		}
		c.versions = append(c.versions, &v)
	}

	c.program, err = reducesql.Compile(c.setting)
	return c.machine, err
}

// writeCheckpoint replaces the checkpoint file atomically and durably.
func writeCheckpoint(fs spool.FS, b []byte) error {
	const temporary = checkpointFile + ".new"
	f, err := fs.Create(temporary)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, fs.Remove(temporary))
	}

	if err := fs.Rename(temporary, checkpointFile); err != nil {
		return err
	}
	return fs.SyncDir()
}
