package mqttclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
)

// errLost is wrapped by the errors of a connection that has ended, but not by those of a connection that is only slow.
var errLost = errors.New("the connection was lost")

// ErrNoAck is wrapped by the error of a broker that has not answered within Options.AckTimeout.
var ErrNoAck = errors.New("no acknowledgement")

// errClosed is the cause recorded for a connection that this side has closed.
var errClosed = errors.New("it was closed")

// Conn is one connection to a broker. It is never reconnected, because a paho client is not safe to reuse. Its methods
// are safe for concurrent use.
type Conn struct {
	paho.Client
	timeout time.Duration // how long Await waits
	// probeAfter is how long to wait for an acknowledgement before probing whether the broker has ignored the message.
	// It is 0, which disables the probe, unless timeout is longer than the write timeout.
	probeAfter time.Duration

	once  sync.Once
	ended func()        // called before lost is closed
	lost  chan struct{} // closed when the connection is gone
	why   error         // set before lost is closed
}

// dial connects to the broker. ended is called once when the established connection is lost or closed.
func dial(ctx context.Context, o *Options, ended func()) (*Conn, error) {
	c := &Conn{timeout: cmp.Or(o.AckTimeout, o.WriteTimeout), ended: ended, lost: make(chan struct{})}
	if o.AckTimeout > o.WriteTimeout {
		c.probeAfter = o.WriteTimeout
	}

	p := o.Paho()
	// Without a default handler, messages that arrive after an unsubscribe would not be acknowledged.
	p.SetDefaultPublishHandler(func(paho.Client, paho.Message) {})
	p.SetConnectionLostHandler(func(_ paho.Client, err error) { c.end(err) })
	c.Client = paho.NewClient(p)

	token := c.Connect()
	select {
	case <-token.Done():
		if token.Error() == nil {
			return c, nil
		}
		c.Disconnect(0)
		return nil, token.Error()
	case <-ctx.Done():
		c.Disconnect(0)
		return nil, ctx.Err()
	}
}

// end marks the connection as lost. Only the first call counts, because the library may report a loss long after
// close has returned.
func (c *Conn) end(why error) {
	c.once.Do(func() {
		c.why = why
		c.ended()
		close(c.lost)
	})
}

// close disconnects. The recorded cause tells whether the connection was still open.
func (c *Conn) close() {
	if c.IsConnectionOpen() {
		c.end(errClosed)
	}
	c.end(errors.New("the broker has ended it"))

	const quiesceMillis = 50 // how long a last packet may take
	c.Disconnect(quiesceMillis)
}

// Await waits for the broker's response to a request. It fails if the connection has ended, even if the token has
// completed, because a token that completes while the connection is being lost proves nothing.
func (c *Conn) Await(ctx context.Context, token paho.Token) error {
	select {
	case <-token.Done():
	case <-c.lost:
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(c.timeout):
		return fmt.Errorf("%w within %s", ErrNoAck, c.timeout)
	}

	select {
	case <-c.lost:
		return fmt.Errorf("%w: %w", errLost, c.why)
	default:
	}
	if !c.IsConnectionOpen() {
		return errLost
	}
	return token.Error()
}

// roundTrip checks that the broker responds. It sends an UNSUBSCRIBE that changes nothing and needs no permission.
func (c *Conn) roundTrip(ctx context.Context) error {
	return c.Await(ctx, c.Unsubscribe("signalbox/none"))
}

// pause waits for d, or until the channel until is closed, the connection is lost or ctx ends. until may be nil.
func (c *Conn) pause(ctx context.Context, d time.Duration, until <-chan struct{}) {
	select {
	case <-until:
	case <-c.lost:
	case <-ctx.Done():
	case <-time.After(d):
	}
}
