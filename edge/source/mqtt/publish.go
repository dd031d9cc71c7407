package mqtt

import paho "github.com/eclipse/paho.mqtt.golang"

func (s *Source) setClient(c paho.Client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.client = c
}

// Publish sends a message with QoS 0, or drops it if there is no connection. It leaves the write to the acker
// goroutine, so it does not wait for the network.
func (s *Source) Publish(topic string, payload []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.client; c != nil {
		s.acknowledge(func() { c.Publish(topic, 0, false, payload) })
	}
}

// Answers makes a round trip that changes nothing, and reports whether the broker has answered.
func (s *Source) Answers() bool {
	s.mu.Lock()
	c := s.client
	s.mu.Unlock()
	if c == nil {
		return false
	}

	token := c.Unsubscribe(unusedFilter)
	return token.WaitTimeout(s.cfg.KeepAlive) && token.Error() == nil
}
