package stream

import (
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// senders records which agents have sent each device.
type senders struct {
	columns string // the names of the columns that identify a device
	swept   int64  // watermark of the fleet at the last sweep, in units of the sweep interval

	devices []device
	free    []int32          // unused indexes in devices
	index   map[string]int32 // finds the index in devices by the key

	bytes int64 // estimated memory
	views rowViews
	key   []byte // the key of the last find
}

// device lists the agents that send one device.
type device struct {
	key    string     // the encoded values of its columns
	agents []sighting // empty if the element is unused
}

// sighting records that an agent has sent a device.
type sighting struct {
	agent string
	last  int64 // watermark of the fleet when the agent last sent the device
}

const bytesPerDevice = 128

// find returns the index of a row's device, or -1. It leaves the key in s.key, for add.
func (s *senders) find(cols []*column.Column, row int) int32 {
	s.key = s.key[:0]
	for _, c := range cols {
		s.key = codec.AppendCell(s.key, c, row)
	}
	if i, known := s.index[string(s.key)]; known {
		return i
	}
	return -1
}

// add creates the device that the last find did not find, and returns its index.
func (s *senders) add() int32 {
	i := int32(len(s.devices))
	if n := len(s.free); n > 0 {
		i = s.free[n-1]
		s.free = s.free[:n-1]
	} else {
		s.devices = append(s.devices, device{})
	}

	s.views.before(i)
	s.devices[i].key = string(s.key)
	s.enter(i)
	return i
}

// enter adds device i to the index, and accounts for its memory.
func (s *senders) enter(i int32) {
	if s.index == nil {
		s.index = map[string]int32{}
	}
	s.index[s.devices[i].key] = i
	s.bytes += bytesPerDevice + int64(len(s.devices[i].key))
}

// saw records that an agent has sent device i, and reports whether the agent is new to that device.
func (s *senders) saw(i int32, agent string, now int64) bool {
	s.views.before(i)
	d := &s.devices[i]
	for k := range d.agents {
		if d.agents[k].agent == agent {
			d.agents[k].last = now
			return false
		}
	}
	d.agents = append(d.agents, sighting{agent, now})
	return true
}

// drop forgets those agents of device i for which gone is true, and the device with its last agent. It reports whether
// it forgot any.
func (s *senders) drop(i int32, gone func(sighting) bool) (some bool) {
	d := &s.devices[i]
	if !slices.ContainsFunc(d.agents, gone) {
		return false
	}

	s.views.before(i)
	d.agents = slices.DeleteFunc(d.agents, gone)
	if len(d.agents) == 0 {
		delete(s.index, d.key)
		s.bytes -= bytesPerDevice + int64(len(d.key))
		*d = device{}
		s.free = append(s.free, i)
	}
	return true
}

func (s *senders) dropAll(gone func(sighting) bool) (some bool) {
	for i := range s.devices {
		some = s.drop(int32(i), gone) || some
	}
	return some
}

func everyAgent(sighting) bool { return true }

func (s *senders) saveOrLoad(f *fields) {
	f.Pass(&s.columns, &s.swept, &s.free)
	f.rows(&s.views, len(s.devices), func(f *fields, i int) {
		if f.R != nil {
			s.devices = append(s.devices, device{})
		}
		d := &s.devices[i]
		f.Pass(&d.key)
		codec.List(&f.Fields, &d.agents, func(x *sighting) { f.Pass(&x.agent, &x.last) })
		if f.R != nil && len(d.agents) > 0 {
			s.enter(int32(i))
		}
	})

	if f.R != nil {
		f.fits(!slices.ContainsFunc(s.free, func(i int32) bool { return i < 0 || int(i) >= len(s.devices) }))
	}
}
