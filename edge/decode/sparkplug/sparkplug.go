// Package sparkplug tracks Sparkplug B edge nodes and their devices, and converts their messages to JSON with the names
// of the metrics.
//
// In Sparkplug B, a birth message (NBIRTH for a node, DBIRTH for a device) declares the name, alias and datatype of
// each metric. Data messages then carry only the metrics that have changed, often just by alias. A death message says
// that the node or device is offline.
//
// A value never gets its name or datatype from an outdated birth. A metric that cannot be decoded for lack of a birth
// is left out, and its node is asked for a rebirth. The package does not depend on brokers or mappings.
package sparkplug

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode/transcode"
)

const namespace = "spBv1.0"

// These bound what a Host remembers. Metrics beyond them are decodable only if they carry their names.
const (
	maxNodes   = 1000
	maxDevices = 1 << 12 // per node
	maxMetrics = 1 << 16 // per node, including its devices
)

// askAgain is the interval between rebirth requests to a node that does not answer, in ns.
const askAgain = int64(time.Minute)

// birthTime is how long after the birth of a node the births of its devices may arrive, in ns.
const birthTime = 5 * int64(time.Second)

// maxClockAhead is how far a node's clock may be ahead before the decoder corrects its timestamps, in ns.
const maxClockAhead = 10 * int64(time.Second)

// Message is an MQTT message.
type Message struct {
	Topic   string
	Payload []byte
}

// ErrNoBirth says that a message needs a birth which has not come yet.
var ErrNoBirth = errors.New("its birth has not been heard yet: the node was asked for it")

// Host is the state that a Sparkplug host application keeps about edge nodes. The zero value is ready to use. It is not
// safe for concurrent use.
type Host struct {
	Hex transcode.HexFields // metrics whose bytes are always written in hexadecimal

	nodes    map[string]*node // by GROUP/NODE
	requests []Message        // the rebirth requests that are yet to be published
	changes  int              // see Changes
	reborn   []topic          // nodes that have had a birth and await those of their devices, the earliest first
	lost     int64            // the time of the last call of Lost, ns
}

// node is the state of one edge node. In its maps by device, the key "" stands for the node itself.
type node struct {
	// The current session.
	born    bool   // its NBIRTH has been seen, and no message has been missed since
	session any    // the bdSeq of that birth, which its death repeats; nil if it had none
	nextSeq uint64 // the next expected sequence number
	hasSeq  bool   // nextSeq is valid

	// Rebirth requests, and whether the node is online.
	asked int64 // when it was last asked for a birth, in ns; 0 allows a request at once
	wait  wait
	dead  bool // it has been reported as offline, and has sent no reading since

	// What the births have declared. forget clears this.
	size      int                           // the number of metrics
	aliases   map[string]map[uint64]*metric // by device and alias
	datatypes map[string]map[string]uint32  // datatypes, by device and metric name

	// listed has the sorted metric names of each device's last birth. It outlives a death, so that the next birth can
	// be compared with it.
	listed  map[string][]string
	inLists int // the number of names in listed

	// alive has the devices that have not died. A device is false until it is heard after the birth of the node.
	alive map[string]bool

	// Times, in ns.
	bornAt int64 // the receive time of the last NBIRTH after which devices had to be heard again
	newest int64 // the event time of the newest reading of the node or its devices
	diedAt int64 // the event time of the last death; Lost raises it, as an earlier process may have reported one
}

// topic is spBv1.0/GROUP/KIND/NODE/DEVICE.
type topic struct{ group, kind, node, device string }

func (t topic) String() string {
	s := strings.Join([]string{namespace, t.group, t.kind, t.node}, "/")
	if t.device != "" {
		s += "/" + t.device
	}
	return s
}

// kinds are the message types that nodes and devices send or receive.
var kinds = []string{"NBIRTH", "NDATA", "NDEATH", "NCMD", "DBIRTH", "DDATA", "DDEATH", "DCMD"}

// parse splits a Sparkplug B topic. Exactly the message types that begin with D must have a device level.
func parse(text string) (t topic, ok bool) {
	parts := strings.SplitN(text, "/", 5)
	if len(parts) < 4 || parts[0] != namespace || !slices.Contains(kinds, parts[2]) {
		return t, false
	}
	if isDeviceKind := parts[2][0] == 'D'; isDeviceKind != (len(parts) == 5) {
		return t, false
	}

	t = topic{group: parts[1], kind: parts[2], node: parts[3]}
	if len(parts) == 5 {
		t.device = parts[4]
	}
	return t, true
}

// IsNode reports whether name has the form GROUP/NODE.
func IsNode(name string) bool {
	group, node, _ := strings.Cut(name, "/")
	return group != "" && node != "" && !strings.ContainsAny(group+node, "/+#\n\x00")
}

// Speaks reports whether a message has a Sparkplug B topic, and a payload that is not JSON.
func Speaks(topic string, payload []byte) bool {
	_, ok := parse(topic)
	return ok && (len(payload) == 0 || (payload[0] != '[' && payload[0] != '{')) // some gateways write JSON
}

// IsCommand reports whether a topic is that of a command to an edge node or its device.
func IsCommand(topic string) bool {
	if !strings.Contains(topic, "CMD/") { // nearly always
		return false
	}
	t, ok := parse(topic)
	return ok && strings.HasSuffix(t.kind, "CMD")
}

// Said reports whether a message looks like one that Host.Read returns: a JSON array on a Sparkplug B topic.
func Said(topic string, payload []byte) bool {
	_, ok := parse(topic)
	return ok && len(payload) > 0 && payload[0] == '['
}

// Filter widens a topic filter to all messages of the nodes that it matches. The birth and death of a node also concern
// its devices.
func Filter(filter string) string {
	parts := strings.Split(filter, "/")
	if len(parts) < 4 || parts[0] != namespace {
		return filter
	}
	return strings.Join([]string{namespace, parts[1], "+", parts[3], "#"}, "/")
}

// Read converts a message to JSON messages. The payload of each is an array of readings such as {"time": …, "online":
// true, "METRIC": …}. When a node dies, each of its devices also gets a death message. received is in ns.
//
// If some metrics need a birth, Read returns the other ones together with ErrNoBirth.
func (h *Host) Read(topic string, payload []byte, received int64) ([]Message, error) {
	t, ok := parse(topic)
	if !ok {
		return nil, fmt.Errorf("the topic of Sparkplug B is %s/GROUP/DDATA/NODE/DEVICE", namespace)
	}
	if strings.HasSuffix(t.kind, "CMD") {
		return nil, nil
	}

	p, err := decode(payload)
	if err != nil {
		return nil, err
	}

	n := h.node(t)
	if t.kind == "NDEATH" {
		// The broker may deliver the death of an earlier session after the birth of the current one.
		if session := p.session(); n.born && n.isOtherSession(session) {
			return nil, nil
		}
		n.forget()
		n.hasSeq = false
		n.wait = wait{}
		return h.die(t, n, received), nil
	}

	n.follow(t, p)
	h.trackDevices(t, n, received)
	out := h.expireUnheardDevices(received)
	if t.kind == "DDEATH" {
		n.wait.presumedOffline = slices.DeleteFunc(n.wait.presumedOffline, func(device string) bool { return device == t.device })
		return append(out, n.death(t, received)), nil
	}

	rows, unknown := n.rows(t, p, received)
	if unknown || !n.born {
		h.ask(t, n, received)
	}
	n.wait.unread = unknown

	if len(rows) > 0 {
		out = append(out, h.answered(t, n, received, h.wasQueued(p, received))...)
		list := make([]any, len(rows))
		for i, r := range rows {
			list[i] = r
		}
		text, err := h.Hex.JSON(list)
		if err != nil {
			return nil, err
		}
		out = append(out, Message{topic, text})
	}

	if unknown {
		err = ErrNoBirth
	}
	return out, err
}

// isOtherSession reports whether a bdSeq is known to differ from that of the node's last birth.
func (n *node) isOtherSession(session any) bool {
	return session != nil && n.session != nil && session != n.session
}

// node returns the state of a topic's node, and creates it if it is new.
func (h *Host) node(t topic) *node {
	key := t.group + "/" + t.node
	n := h.nodes[key]
	if n == nil {
		if h.nodes == nil || len(h.nodes) >= maxNodes { // forgotten nodes are asked for a birth when they next send
			h.nodes = map[string]*node{}
		}
		n = &node{alive: map[string]bool{}, listed: map[string][]string{}}
		n.forget()
		h.changes++
		h.nodes[strings.Clone(key)] = n
	}
	return n
}

// forget discards what the births of the node and its devices have declared.
func (n *node) forget() {
	n.wait.heard = false
	n.born = false
	n.size = 0
	n.aliases = map[string]map[uint64]*metric{}
	n.datatypes = map[string]map[string]uint32{}
}

// follow checks the sequence number of a message, and learns the aliases and datatypes of a birth. A gap in the
// sequence discards all earlier births, because a newer one may have been lost in it.
func (n *node) follow(t topic, p *payload) {
	if t.kind == "NBIRTH" {
		n.forget()
		n.born = true
		n.asked = 0
		n.session = p.session()
	} else if n.hasSeq && p.seq != nil && *p.seq != n.nextSeq {
		n.forget()
	}

	n.hasSeq = p.seq != nil
	if n.hasSeq {
		n.nextSeq = (*p.seq + 1) % 256
	}

	if t.kind != "NBIRTH" && t.kind != "DBIRTH" {
		return
	}

	aliases := map[uint64]*metric{}
	types := map[string]uint32{}
	for _, m := range p.metrics {
		n.size++
		if n.size > maxMetrics {
			break
		}
		n.learnTypes(types, m.name, &m)
		if m.alias != nil {
			aliases[*m.alias] = &metric{name: m.name, kind: m.kind}
		}
	}
	n.aliases[t.device] = aliases
	n.datatypes[t.device] = types
}

// CountRecord notes the sequence number of an NRECORD or DRECORD, and ignores other messages. Eclipse Tahu numbers them
// with the rest, so the message after one would otherwise look like a gap.
func (h *Host) CountRecord(topic string, payload []byte) {
	if !strings.Contains(topic, "RECORD/") { // nearly always
		return
	}

	parts := strings.Split(topic, "/")
	if len(parts) < 4 || parts[0] != namespace {
		return
	}
	if parts[2] != "NRECORD" && parts[2] != "DRECORD" {
		return
	}
	n := h.nodes[parts[1]+"/"+parts[3]]
	if n == nil {
		return
	}

	if p, err := decode(payload); err == nil && p.seq != nil && *p.seq == n.nextSeq {
		n.nextSeq = (n.nextSeq + 1) % 256
	}
}

// trackDevices updates n.alive for a message. After the birth of a node, each of its devices has to be heard again,
// because the death of a device may have been missed.
func (h *Host) trackDevices(t topic, n *node, now int64) {
	before := len(n.alive)
	switch {
	case t.kind == "NBIRTH" && before > 0:
		for device := range n.alive {
			n.alive[device] = false
		}
		of := topic{group: t.group, node: t.node}
		n.bornAt = now
		h.reborn = append(slices.DeleteFunc(h.reborn, func(o topic) bool { return o == of }), of)
	case t.kind == "DDEATH":
		delete(n.alive, t.device)
	case t.device != "":
		if _, known := n.alive[t.device]; known || before < maxDevices {
			n.alive[t.device] = true
		}
	}

	if len(n.alive) != before {
		h.changes++
	}
}

// expireUnheardDevices returns the deaths of the devices that were not heard within birthTime after the birth of their
// node.
func (h *Host) expireUnheardDevices(now int64) (out []Message) {
	for len(h.reborn) > 0 {
		t := h.reborn[0]
		n := h.node(t)
		if now-n.bornAt < birthTime {
			break
		}
		out = append(out, h.markDevicesOffline(t, n, now, unheardDevices)...)
		h.reborn = h.reborn[1:]
	}
	return out
}

// These are the values of the parameter all of markDevicesOffline.
const (
	allDevices     = true
	unheardDevices = false
)

// markDevicesOffline removes devices from n.alive, and returns their deaths. It takes either all devices, or those that
// have not been heard since the birth of the node.
func (h *Host) markDevicesOffline(t topic, n *node, now int64, all bool) (out []Message) {
	for _, device := range slices.Sorted(maps.Keys(n.alive)) {
		if all || !n.alive[device] {
			out = append(out, n.death(topic{t.group, "DDEATH", t.node, device}, now))
			delete(n.alive, device)
			h.changes++
		}
	}
	return out
}

// death returns an offline reading for a topic. It has the receive time, but is always later than the node's newest
// reading. Otherwise a node with a fast clock would appear to stay online.
func (n *node) death(t topic, received int64) Message {
	n.diedAt = max(received, n.newest+int64(time.Millisecond))
	return Message{t.String(), fmt.Appendf(nil, `[{"time":%d,"online":false}]`, n.diedAt)}
}

// ask queues a rebirth request, at most once in askAgain. The birth has the names and values of all metrics. ask also
// starts the wait for it, unless the node is dead, already born, or decodable without it.
func (h *Host) ask(t topic, n *node, now int64) {
	n.wait.open = (n.wait.open || !n.born) && !n.dead && !n.wait.heard
	if n.asked == 0 || now-n.asked >= askAgain {
		n.asked = max(now, 1)
		h.requests = append(h.requests, Message{topic{t.group, "NCMD", t.node, ""}.String(), rebirth(now)})
	}
}

// Lost says that messages may have been missed. It asks all nodes for a birth, because they do not resend the values
// that changed in the meantime.
func (h *Host) Lost(now int64) {
	h.lost = now
	for _, key := range slices.Sorted(maps.Keys(h.nodes)) {
		group, name, _ := strings.Cut(key, "/")
		n := h.nodes[key]
		n.forget()
		n.asked = 0
		n.wait.since = 0
		n.hasSeq = false
		n.diedAt = max(now, n.diedAt)
		h.ask(topic{group: group, node: name}, n, now)
	}
}

// Known lists the nodes and devices in sorted order: GROUP/NODE for a live node, GROUP/NODE/ for a dead one, and
// GROUP/NODE/DEVICE for a live device.
func (h *Host) Known() (out []string) {
	for key, n := range h.nodes {
		if n.dead {
			out = append(out, key+"/")
			continue
		}
		out = append(out, key)
		for device := range n.alive {
			out = append(out, key+"/"+device)
		}
	}
	slices.Sort(out)
	return out
}

// Changes returns a counter that increases whenever the result of Known changes.
func (h *Host) Changes() int { return h.changes }

// Know restores what Known returned in an earlier process. Call Lost afterwards to ask the nodes for their births.
func (h *Host) Know(list []string) {
	for _, key := range list {
		// With the padding, GROUP/NODE has three parts, and the other forms have four.
		if parts := append(strings.SplitN(key, "/", 3), ""); len(parts) > 2 {
			t := topic{group: parts[0], node: parts[1], device: parts[2]}
			h.trackDevices(t, h.node(t), 0)
			h.node(t).dead = len(parts) == 4 && t.device == ""
		}
	}
}

// Requests returns and clears the rebirth requests that are to be published.
func (h *Host) Requests() []Message {
	out := h.requests
	h.requests = nil
	return out
}

// Learn reads a message of a recording if it is a birth, and ignores any other. A first pass with Learn makes the
// messages before a birth decodable too.
func (h *Host) Learn(topic string, payload []byte) {
	if t, ok := parse(topic); ok && bytes.HasSuffix([]byte(t.kind), []byte("BIRTH")) {
		if p, err := decode(payload); err == nil {
			n := h.node(t)
			n.follow(t, p)
			n.hasSeq = false // the messages between births are skipped, which is not a gap
		}
	}
}
