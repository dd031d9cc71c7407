package uplinkbench

import (
	"errors"
	"net"

	"golang.org/x/sys/unix"
)

// trafficOf reads the kernel's counters for a connection that the relay has accepted, so incoming segments are the
// agent's.
func trafficOf(agent *net.TCPConn) (Traffic, error) {
	raw, err := agent.SyscallConn()
	if err != nil {
		return Traffic{}, err
	}

	var info *unix.TCPInfo
	closed := raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.SOL_TCP, unix.TCP_INFO) })
	if err := errors.Join(closed, err); err != nil {
		return Traffic{}, err
	}

	t := Traffic{Bytes: info.Bytes_received + info.Bytes_sent, Up: uint64(info.Data_segs_in), Down: uint64(info.Data_segs_out)}
	t.Empty = uint64(info.Segs_in) + uint64(info.Segs_out) - t.Up - t.Down
	return t, nil
}
