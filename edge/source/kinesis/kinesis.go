// Package kinesis reads Amazon Kinesis streams. It follows resharding, and needs no DynamoDB table.
//
// No record is missed as long as the stream retains it, none is delivered twice, and the records of one key stay in
// order. To this end, the agent stores the last sequence number of each shard, and starts a shard only after its
// parents have ended. Agents cannot share a stream: each reads all of it.
package kinesis

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kinesis"

	"signalbox/edge/source"
	"signalbox/internal/conceal"
)

// requestTimeout ends a request on a link that has gone silent. An answer has at most 10 MB.
const requestTimeout = time.Minute

// Source reads streams.
type Source struct {
	*source.Queue
	cfg    source.Config
	env    source.Env
	at     *url.URL
	client *kinesis.Client // set by Run

	mu sync.Mutex
	// positions maps STREAM/SHARD to the position after the last queued record, and STREAM to an origin as JSON.
	positions map[string]string
}

// Open creates the source for url: kinesis://REGION. Adding ?endpoint=URL selects a service other than Amazon's.
func Open(cfg source.Config, env source.Env) (source.Source, error) {
	at, err := cfg.Parse()
	if err != nil {
		return nil, err
	}
	if len(cfg.Topics) == 0 && !env.Look {
		return nil, errors.New("topics is empty: name the streams to read")
	}
	s := &Source{Queue: source.NewQueue(cfg.Called()), cfg: cfg, env: env, at: at, positions: map[string]string{}}
	maps.Copy(s.positions, env.Positions)
	return s, nil
}

// Run implements source.Source.
func (s *Source) Run(ctx context.Context) error { return s.Keep(ctx, s.env.Log, s.read) }

// read creates the client and reads the configured streams. If none are configured, it reads those that Kinesis lists.
func (s *Source) read(ctx context.Context) error {
	options := []func(*config.LoadOptions) error{config.WithRegion(s.at.Host),
		config.WithHTTPClient(awshttp.NewBuildableClient().WithTimeout(requestTimeout))}
	if s.cfg.Username != "" {
		provider := credentials.NewStaticCredentialsProvider(s.cfg.Username, s.cfg.Password, "" /* session token */)
		options = append(options, config.WithCredentialsProvider(provider))
	}
	conf, err := config.LoadDefaultConfig(ctx, options...)
	if err != nil {
		return err
	}

	s.client = kinesis.NewFromConfig(conf, func(o *kinesis.Options) {
		if e := s.at.Query().Get("endpoint"); e != "" {
			o.BaseEndpoint = &e
			o.HTTPClient = concealingClient{o.HTTPClient}
		}
	})

	streams := s.cfg.Topics
	if len(streams) == 0 {
		list, err := s.client.ListStreams(ctx, &kinesis.ListStreamsInput{})
		if err != nil {
			return err
		}
		streams = list.StreamNames
	}
	return s.KeepEach(ctx, s.env.Log, streams, s.readStream)
}

// concealingClient keeps the path of the endpoint out of the errors of its requests.
type concealingClient struct{ kinesis.HTTPClient }

func (c concealingClient) Do(req *http.Request) (*http.Response, error) {
	resp, err := c.HTTPClient.Do(req)
	return resp, new(conceal.Secrets).Error(err)
}

func part(stream string, shard *string) string { return stream + "/" + aws.ToString(shard) }

// Progress implements source.Reporter.
func (s *Source) Progress() []source.Progress { return s.Parts() }

// Positions implements source.Source.
func (s *Source) Positions(msgs []source.Message) (out []source.Position) {
	last := map[string]string{}
	for i := range msgs {
		last[msgs[i].Part] = msgs[i].Mark.(string)
	}
	for part, at := range last {
		out = append(out, source.Position{Source: s.Name, Part: part, At: at})
	}
	return out
}

// Ack implements source.Source. Kinesis takes no acknowledgements.
func (s *Source) Ack(msgs []source.Message) { s.Queue.Ack(msgs) }

func (s *Source) position(part string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.positions[part]
}

func (s *Source) setPosition(part, at string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.positions[part] = at
	if at == "" {
		delete(s.positions, part)
	}
}

// storedParts returns the shards of a stream that have a position.
func (s *Source) storedParts(stream string) (out []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for part := range s.positions {
		if strings.HasPrefix(part, stream+"/") {
			out = append(out, part)
		}
	}
	return out
}

// save stores positions that do not belong to a record.
func (s *Source) save(positions map[string]string) error {
	if len(positions) == 0 {
		return nil
	}
	for part, at := range positions {
		s.setPosition(part, at)
	}
	return s.env.Save(positions)
}
