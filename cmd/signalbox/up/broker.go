package up

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"syscall"

	"signalbox/edge/broker"
	"signalbox/edge/source/mqtt"
)

// startBroker starts the embedded broker at the agent's first broker address. If it is running already, only its agent
// is updated. The broker requires the agent's login if the address is reachable from other machines.
//
// agent is the agent's MQTT client ID, or "" if there is no agent. With an agent, a device's message is acknowledged
// only once the agent has acknowledged it.
func (r *run) startBroker(cfg *mqtt.Config, agent string) error {
	if r.broker != nil {
		r.broker.SetKeeper(agent)
		return nil
	}

	if len(cfg.Brokers) == 0 {
		return advice(fmt.Sprintf("--broker needs an address to listen on, but `mqtt.brokers` in %s is empty",
			edgeFile))
	}
	addr, loopback := address(cfg.Brokers[0])
	switch {
	case addr == "":
		return advice(fmt.Sprintf("--broker starts a broker for an address like tcp://127.0.0.1:1883, not for %s",
			cfg.Redacted()[0]))
	case !loopback && (cfg.Username == "" || cfg.Password == ""):
		return advice(fmt.Sprintf("The embedded broker was not started, because anybody on the network could connect "+
			"to %s. Write `mqtt.username` and `mqtt.password` into %s, and give them to the devices", addr, edgeFile))
	}

	l, err := net.Listen("tcp", addr)
	if errors.Is(err, syscall.EADDRINUSE) {
		return advice(fmt.Sprintf("There is a broker on %s already: start signalbox up without --broker", addr))
	}
	if err == nil {
		r.broker, err = broker.StartFor(l, cfg.Username, cfg.Password, agent)
	}

	if err == nil {
		fmt.Fprintf(r.Out, "the embedded MQTT broker listens on %s. It keeps retained and undelivered messages only "+
			"in memory, so a restart discards them. Stored readings are not affected\n", addr)
	}
	if err == nil && loopback {
		fmt.Fprintf(r.Out, "The embedded broker accepts only local connections. It listens on the address in "+
			"`mqtt.brokers` of %s. To let other machines connect, put this machine's network address there, and set "+
			"`mqtt.username` and `mqtt.password`\n",
			edgeFile)
	}
	return err
}

// address returns the HOST:PORT of a broker URL, and whether only this machine can reach it. addr is "" unless the URL
// is for plain TCP and has a port.
func address(brokerURL string) (addr string, loopback bool) {
	u, err := url.Parse(brokerURL)
	if err != nil || u.Port() == "" || (u.Scheme != "tcp" && u.Scheme != "mqtt") {
		return "", false
	}
	ip := net.ParseIP(u.Hostname())
	return u.Host, u.Hostname() == "localhost" || (ip != nil && ip.IsLoopback())
}
