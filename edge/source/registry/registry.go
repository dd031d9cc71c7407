// Package registry turns Avro, Protobuf and JSON records that name their schema in a schema registry into JSON.
//
// It distinguishes a registry that is temporarily unavailable from a record that can never be read. It only reads from
// the registry, and depends on neither Kafka nor mappings.
package registry

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"signalbox/edge/decode/framing"
	"signalbox/internal/certs"
	"signalbox/internal/conceal"
	"signalbox/internal/panics"
)

const (
	maxSchemas     = 10_000 // size of the cache
	maxReferences  = 500    // direct and indirect references per schema
	requestTimeout = 10 * time.Second
	firstWait      = time.Second // a caller waits this long for a new schema, then attends to other records
	retryAfter     = time.Second // delay before asking again when the registry was unavailable
	recheckAfter   = time.Minute // delay before asking again for a schema that was unknown or invalid
)

// ErrUnavailable marks an error after which the record has to be tried again.
var ErrUnavailable = errors.New("the schema registry is unavailable")

// Client fetches and caches schemas. It is not safe for concurrent use.
type Client struct {
	api     *sr.Client
	schemas map[uint32]*lookup
	secrets conceal.Secrets // the library's errors quote the URL
}

// lookup is the request for one schema. The other fields are set before done is closed.
type lookup struct {
	done    chan struct{}
	decode  decoder
	err     error
	expires time.Time // when a failed lookup may be repeated
}

// New returns a client of the registry at a URL, which may contain a user and a password.
func New(address string, files certs.Files) (*Client, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return nil, fmt.Errorf("%q is not a URL such as http://10.0.0.5:8081; write / in a password as %%2F", conceal.Origin(address))
	}

	conf, _, err := files.Client()
	if err != nil {
		return nil, err
	}
	// Hosted brokers often have a private CA while their registry has a public one.
	if pool, err := x509.SystemCertPool(); err == nil && files.CA != "" {
		if pem, _ := os.ReadFile(files.CA); pool.AppendCertsFromPEM(pem) {
			conf.RootCAs = pool
		}
	}

	transport := &http.Transport{TLSClientConfig: conf, Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute}
	options := []sr.ClientOpt{sr.HTTPClient(&http.Client{Transport: transport, Timeout: requestTimeout})}
	if password, _ := u.User.Password(); u.User != nil {
		options = append(options, sr.BasicAuth(u.User.Username(), password))
	}

	u.User = nil
	u.RawQuery = ""
	api, err := sr.NewClient(append(options, sr.URLs(u.String()))...)
	c := &Client{api: api, schemas: map[uint32]*lookup{}}
	c.secrets.AddURL(address)
	return c, err
}

// JSON decodes a payload. One without the registry's prefix is returned as it is.
func (c *Client) JSON(ctx context.Context, payload []byte) (text []byte, err error) {
	id, rest, framed := framing.CutSchemaID(payload)
	if !framed {
		return payload, nil
	}

	defer panics.Process(nil).Recover("a record", &err)
	decode, err := c.decoder(ctx, id)
	if err == nil {
		text, err = decode(rest)
	}
	if err != nil {
		return nil, fmt.Errorf("schema %d: %w", id, err)
	}
	return text, nil
}

// Key decodes a record key, and removes the quotes from a string. A key that matches no schema is returned unchanged,
// because plain integer keys start with zero bytes too.
func (c *Client) Key(ctx context.Context, key string) (string, error) {
	if id, _, _ := framing.CutSchemaID([]byte(key)); id == 0 {
		return key, nil
	}

	text, err := c.JSON(ctx, []byte(key))
	if errors.Is(err, ErrUnavailable) {
		return "", err
	}
	if err == nil && json.Unmarshal(text, &key) != nil {
		key = string(text)
	}
	return key, nil
}

// decoder returns the decoder for a schema ID. If the schema is not cached, it starts a lookup and waits at most
// firstWait for it.
func (c *Client) decoder(ctx context.Context, id uint32) (decoder, error) {
	l := c.schemas[id]
	if l == nil {
		l = c.start(ctx, id)
		select {
		case <-l.done:
		case <-time.After(firstWait):
		}
	}

	select {
	case <-l.done:
	default:
		return nil, fmt.Errorf("%w: no answer yet", ErrUnavailable)
	}

	if l.err != nil && time.Now().After(l.expires) {
		c.start(ctx, id)
		// A schema that was unknown may have been registered since, so do not reject a record on the old answer.
		if !errors.Is(l.err, ErrUnavailable) {
			return c.decoder(ctx, id)
		}
	}
	return l.decode, l.err
}

// start fetches a schema in the background, and replaces its entry in the cache.
func (c *Client) start(ctx context.Context, id uint32) *lookup {
	if len(c.schemas) >= maxSchemas {
		clear(c.schemas)
	}

	l := &lookup{done: make(chan struct{})}
	c.schemas[id] = l
	go func() {
		defer close(l.done)
		l.decode, l.err = c.fetch(ctx, id)
		l.expires = time.Now().Add(recheckAfter)
		if errors.Is(l.err, ErrUnavailable) {
			l.expires = time.Now().Add(retryAfter)
		}
	}()
	return l
}

func (c *Client) fetch(ctx context.Context, id uint32) (_ decoder, err error) {
	defer panics.Process(nil).Recover("a schema", &err)

	schema, err := c.api.SchemaByID(ctx, int(id))
	if err != nil {
		return nil, classify(c.secrets.Error(err))
	}

	if schema.Type == sr.TypeJSON {
		return func(payload []byte) ([]byte, error) { return payload, nil }, nil
	}

	refs, err := c.references(ctx, schema, map[string]bool{})
	if err != nil {
		return nil, err
	}
	if schema.Type == sr.TypeProtobuf {
		return protobufDecoder(schema.Schema, refs)
	}
	return avroDecoder(schema.Schema, refs)
}

// reference is a schema that another one uses.
type reference struct{ name, text string }

// references returns what a schema depends on, each after its own dependencies.
func (c *Client) references(ctx context.Context, schema sr.Schema, seen map[string]bool) (out []reference, err error) {
	for _, ref := range schema.References {
		if seen[ref.Name] {
			continue
		}
		seen[ref.Name] = true
		if len(seen) > maxReferences {
			return nil, fmt.Errorf("more than %d references", maxReferences)
		}

		used, err := c.api.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject, ref.Version)
		if err != nil {
			return nil, classify(c.secrets.Error(err))
		}
		inner, err := c.references(ctx, used.Schema, seen)
		if err != nil {
			return nil, err
		}
		out = append(append(out, inner...), reference{ref.Name, used.Schema.Schema})
	}
	return out, nil
}

// classify wraps every error in ErrUnavailable, except the registry's own "not found". A wrong URL or password must not
// discard records.
func classify(err error) error {
	const subjectNotFound, schemaNotFound = 40401, 40403
	answer, answered := errors.AsType[*sr.ResponseError](err)
	switch {
	case !answered:
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	case answer.ErrorCode >= subjectNotFound && answer.ErrorCode <= schemaNotFound:
		return fmt.Errorf("not in the schema registry: %w", err)
	}
	return fmt.Errorf("%w: status %d: %.200s", ErrUnavailable, answer.StatusCode, err)
}
