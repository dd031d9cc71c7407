package uplinkbench

import (
	"errors"
	"io"
	"net"
	"sync"
)

// Traffic counts the bytes and packets that have passed over an agent's TCP connection.
type Traffic struct {
	Bytes           uint64 // payload in both directions
	Up, Down, Empty uint64 // packets with payload from the agent, with payload to it, and without payload

	connection int // how often the agent has connected; a change reveals a reconnect
}

func (t Traffic) minus(o Traffic) Traffic {
	return Traffic{Bytes: t.Bytes - o.Bytes, Up: t.Up - o.Up, Down: t.Down - o.Down, Empty: t.Empty - o.Empty}
}

// relay forwards one agent's connections to a node, so that this process can read their TCP counters from the kernel.
type relay struct {
	listener net.Listener

	mu     sync.Mutex
	agents []*net.TCPConn // the accepted connections, oldest first
}

func startRelay(node string) (*relay, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}

	r := &relay{listener: l}
	go func() {
		for {
			agent, err := l.Accept()
			if err != nil {
				return
			}
			r.mu.Lock()
			r.agents = append(r.agents, agent.(*net.TCPConn))
			r.mu.Unlock()
			go forward(agent, node)
		}
	}()
	return r, nil
}

// forward copies data between the agent and the node at addr until either closes. It ignores errors, because the agent
// reports a failed connection and reconnects.
func forward(agent net.Conn, addr string) {
	defer agent.Close()
	node, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}

	go func() {
		defer node.Close()
		_, _ = io.Copy(node, agent)
	}()
	_, _ = io.Copy(agent, node)
}

// traffic returns the counters of the newest connection.
func (r *relay) traffic() (Traffic, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.agents) == 0 {
		return Traffic{}, errors.New("it has not connected: raise warmup")
	}
	t, err := trafficOf(r.agents[len(r.agents)-1])
	t.connection = len(r.agents)
	return t, err
}
