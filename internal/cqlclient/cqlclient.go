// Package cqlclient opens Cassandra sessions for the Cassandra sink and the Cassandra source.
//
// Connecting stops when its context ends, and a failure names its cause. The driver neither logs nor retries
// statements.
package cqlclient

import (
	"context"
	"crypto/tls"
	"errors"
	"sync/atomic"
	"time"

	"github.com/gocql/gocql"

	"signalbox/internal/panics"
)

// Options configure a session.
type Options struct {
	Hosts              []string
	Port               int
	Keyspace           string // may be empty
	Consistency        gocql.Consistency
	LocalDC            string
	Username, Password string
	TLS                *tls.Config   // nil disables TLS; any node may present a certificate for its ServerName
	Timeout            time.Duration // for connecting and for one statement
}

// Cluster returns the settings of the driver, which the caller may adjust.
func (o Options) Cluster() *gocql.ClusterConfig {
	c := gocql.NewCluster(o.Hosts...)
	c.Port = o.Port
	c.Keyspace = o.Keyspace
	c.Consistency = o.Consistency
	c.ProtoVersion = 4

	c.Timeout = o.Timeout
	c.WriteTimeout = o.Timeout
	c.ConnectTimeout = o.Timeout
	c.ReconnectInterval = 5 * time.Second
	c.ReconnectionPolicy = &gocql.ConstantReconnectionPolicy{MaxRetries: 3, Interval: time.Second}
	c.RetryPolicy = nil // the driver's policies walk the hosts once and stop, so callers retry
	c.DefaultIdempotence = true
	c.WriteCoalesceWaitTime = 0 // checkedConn needs one write for each frame

	policy := gocql.RoundRobinHostPolicy()
	if o.LocalDC != "" {
		policy = gocql.DCAwareRoundRobinPolicy(o.LocalDC)
	}
	c.PoolConfig.HostSelectionPolicy = gocql.TokenAwareHostPolicy(policy, gocql.ShuffleReplicas())

	if o.Username != "" {
		c.Authenticator = login{gocql.PasswordAuthenticator{Username: o.Username, Password: o.Password}}
	}

	c.HostDialer = newDialer(o.TLS, c)
	return c
}

// login sends the password to whichever authenticator the server names. The driver's own allow-list lacks plug-ins such
// as those for LDAP. It also protects nothing, because any server can claim a class on that list.
type login struct{ gocql.PasswordAuthenticator }

func (l login) Challenge(class []byte) ([]byte, gocql.Authenticator, error) {
	l.AllowedAuthenticators = []string{string(class)}
	response, _, err := l.PasswordAuthenticator.Challenge(class)
	return response, passwordSent{}, err
}

// passwordSent handles the server's reply to the password. Without it, the driver panics on a further challenge.
type passwordSent struct{}

func (passwordSent) Success([]byte) error { return nil }

func (passwordSent) Challenge([]byte) ([]byte, gocql.Authenticator, error) {
	return nil, nil, errors.New("the server asks for a second login step, as Kerberos does; " +
		"use an account that logs in with a user name and a password")
}

// FirstDataCentre returns the data centre of the first contact point that answers.
func (o Options) FirstDataCentre(ctx context.Context) (_ string, err error) {
	var cause lastCause
	for _, host := range o.Hosts {
		c := o.Cluster()
		c.Hosts = []string{host}

		// The driver first calls the filter with the node that it has reached. Rejecting that node ends the attempt
		// early.
		var name atomic.Pointer[string]
		c.HostFilter = gocql.HostFilterFunc(func(node *gocql.HostInfo) bool {
			name.CompareAndSwap(nil, new(node.DataCenter()))
			return false
		})
		_, err = connect(ctx, c, &cause)
		if found := name.Load(); found != nil {
			return *found, nil
		}
	}
	return "", err
}

// Connect opens a session. The driver takes no context for this, so if ctx ends first, the attempt continues in the
// background and its session is closed.
func Connect(ctx context.Context, c *gocql.ClusterConfig) (*gocql.Session, error) {
	return connect(ctx, c, new(lastCause))
}

func connect(ctx context.Context, c *gocql.ClusterConfig, cause *lastCause) (*gocql.Session, error) {
	c.Logger = cause
	c.ConnectObserver = cause

	type result struct {
		session *gocql.Session
		err     error
	}
	done := make(chan result, 1)
	go func() {
		var r result
		defer func() { done <- r }()
		defer panics.From(ctx).Recover("a Cassandra connection", &r.err)
		r.session, r.err = c.CreateSession()
	}()

	select {
	case r := <-done:
		return r.session, cause.explain(r.err)
	case <-ctx.Done():
		go func() {
			if r := <-done; r.session != nil {
				r.session.Close()
			}
		}()
		return nil, cause.explain(ctx.Err())
	}
}
