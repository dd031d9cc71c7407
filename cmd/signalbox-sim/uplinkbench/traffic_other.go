//go:build !linux

package uplinkbench

import (
	"errors"
	"net"
)

func trafficOf(*net.TCPConn) (Traffic, error) {
	return Traffic{}, errors.New("packets can only be counted on Linux")
}
