package raftstore

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/hashicorp/raft"

	"signalbox/internal/logging"
)

// Hello is how a node identifies itself when it opens a connection to another node.
type Hello struct {
	Cluster string `json:"cluster"`      // the identity of its cluster; "" = it has none yet
	Name    string `json:"name"`         // for display
	ID      string `json:"id"`           // its Raft server ID, which changes if its disk is lost
	Addr    string `json:"addr"`         // where other nodes reach it
	To      string `json:"to,omitempty"` // the ID of the node that it wants to reach; "" = any node
}

func (h Hello) String() string { return fmt.Sprintf("%s at %s", h.Name, h.Addr) }

// A handshake consists of the magic, the version, the channel, a 2-byte length and a Hello as JSON. The answer is a
// 2-byte length and a text with the reason for a refusal. An empty text means that the connection is accepted.
const (
	handshakeVersion = 1
	maxHelloBytes    = 4 << 10
)

var handshakeMagic = [4]byte{0, 'S', 'B', 'X'} // the zero byte starts neither HTTP nor a TLS record

var errHandshake = errors.New("raftstore: not a handshake of this version")

// sendHello performs the dialing side of a handshake. A refusal is returned as an error.
func sendHello(c io.ReadWriter, ch Channel, h Hello) error {
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}

	b := append(handshakeMagic[:], handshakeVersion, byte(ch))
	b = binary.BigEndian.AppendUint16(b, uint16(len(text)))
	if _, err := c.Write(append(b, text...)); err != nil {
		return err
	}

	refusal, err := readText(c)
	if err == nil && len(refusal) > 0 {
		err = errors.New(string(refusal))
	}
	return err
}

// readHello reads a handshake after its first byte.
func readHello(c io.Reader) (ch Channel, h Hello, err error) {
	var b [5]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		return 0, h, err
	}
	ch = Channel(b[4])
	validStart := [3]byte(b[:3]) == [3]byte(handshakeMagic[1:]) && b[3] == handshakeVersion
	if !validStart || (ch != ChannelRaft && ch != ChannelPeer) {
		return 0, h, errHandshake
	}

	text, err := readText(c)
	if err != nil {
		return 0, h, err
	}
	return ch, h, json.Unmarshal(text, &h)
}

// readText reads a 2-byte length and that many bytes.
func readText(c io.Reader) ([]byte, error) {
	var n [2]byte
	if _, err := io.ReadFull(c, n[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint16(n[:])
	if size > maxHelloBytes {
		return nil, errHandshake
	}
	text := make([]byte, size)
	_, err := io.ReadFull(c, text)
	return text, err
}

// welcome answers a handshake, and reports whether the other node gets its channel. allowed says whether its
// certificate permits that or, without TLS, its address.
func (m *Mux) welcome(c io.Writer, ch Channel, from Hello, allowed bool) bool {
	self := m.Self()
	answer, notice := refusal(ch, from, self)
	if !allowed {
		answer = "its certificate is for no member of the cluster: signalbox cluster add NAME=HOST:PORT makes a new host known"
		if m.server == nil {
			answer = "nodes on other machines need TLS: signalbox cert node makes the certificates"
		}
		notice = fmt.Sprintf("%s is refused: %s", from, answer)
	}
	if notice != "" {
		logging.OrDiscard(m.opts.Log).Warn(notice, "node", from.Name)
	}

	answer = answer[:min(len(answer), maxHelloBytes)]
	_, err := c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...))
	return err == nil && answer == ""
}

// refusal returns why a node gets no channel, or "". answer is sent to that node. notice is logged here, and is set
// only if an operator has to act. Raft trusts every term and log that reaches it, so nothing from another cluster must
// get through.
func refusal(ch Channel, from, self Hello) (answer, notice string) {
	switch {
	case from.Cluster != self.Cluster && from.Cluster != "" && self.Cluster != "":
		return fmt.Sprintf("%s belongs to another cluster (%s); our configuration names its address", self, self.Cluster),
			fmt.Sprintf("%s belongs to another cluster (%s, this one is %s); its configuration names our address %s",
				from, from.Cluster, self.Cluster, self.Addr)
	case from.Cluster != self.Cluster && ch == ChannelRaft:
		return fmt.Sprintf("%s is not in the cluster yet", self), ""
	case from.To != "" && from.To != self.ID:
		return fmt.Sprintf("%s is %s, not %s: its disk is another one", self, self.ID, from.To), ""
	}
	return "", ""
}

// address returns the Raft address of a node, which is id/host:port. It includes the ID because a node that has lost
// its disk returns at the same host and port, without the votes and entries that it had acknowledged.
func address(id, addr string) raft.ServerAddress { return raft.ServerAddress(id + "/" + addr) }

func splitAddress(a raft.ServerAddress) (id, addr string) {
	at := strings.LastIndexByte(string(a), '/')
	return string(a[:max(at, 0)]), string(a[at+1:])
}
