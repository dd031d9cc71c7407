package kinesis

import (
	"context"
	"crypto/md5"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/kinesis"
	"github.com/aws/aws-sdk-go-v2/service/kinesis/types"
	"google.golang.org/protobuf/encoding/protowire"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/source"
	"signalbox/edge/source/sourcetest"
	"signalbox/internal/routine"
)

func streamConfig(endpoint, name string) source.Config {
	return source.Config{URL: "kinesis://eu-north-1?endpoint=" + endpoint, Topics: []string{name}, Topic: "{topic}/{key}",
		Username: "test", Password: "test"}
}

func openStream(endpoint, name string, positions map[string]string) (source.Source, error) {
	return Open(streamConfig(endpoint, name),
		source.Env{Positions: positions, Log: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))})
}

func create(t *testing.T, c *kinesis.Client, name string) {
	t.Helper()
	if _, err := c.CreateStream(t.Context(), &kinesis.CreateStreamInput{StreamName: &name, ShardCount: aws.Int32(1)}); err != nil {
		t.Fatal(err)
	}
	active(t, c, name)
}

func active(t *testing.T, c *kinesis.Client, name string) {
	t.Helper()
	for {
		out, err := c.DescribeStreamSummary(t.Context(), &kinesis.DescribeStreamSummaryInput{StreamName: &name})
		if err != nil {
			t.Fatal(err)
		}
		if out.StreamDescriptionSummary.StreamStatus == types.StreamStatusActive {
			return
		}
		<-time.After(20 * time.Millisecond)
	}
}

// send keeps the order: what one call refuses would come behind the others, so a call has one record unless there are many.
func send(ctx context.Context, c *kinesis.Client, name, key string, payloads ...string) error {
	for len(payloads) > 0 {
		var list []types.PutRecordsRequestEntry
		for _, p := range payloads[:min(100, len(payloads))] {
			list = append(list, types.PutRecordsRequestEntry{Data: []byte(p), PartitionKey: &key})
		}
		out, err := c.PutRecords(ctx, &kinesis.PutRecordsInput{StreamName: &name, Records: list})
		if err != nil {
			return err
		}
		if n := aws.ToInt32(out.FailedRecordCount); n > 0 {
			return fmt.Errorf("%d records were refused", n)
		}
		payloads = payloads[len(list):]
	}
	return nil
}

func TestEmulatedKinesis(t *testing.T) {
	suite.Part(t, "kinesis")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	k := devservices.Kinesis(t)
	c := kinesis.New(kinesis.Options{Region: "eu-north-1", BaseEndpoint: &k.Endpoint, Credentials: credentials.NewStaticCredentialsProvider("test", "test", "")})
	var n atomic.Int32
	fresh := func(t *testing.T) sourcetest.Target { return target(t, k.Addr, c, fmt.Sprint("readings-", n.Add(1))) }
	sourcetest.Run(t, fresh)
	t.Run("a restart within an aggregate", func(t *testing.T) { aggregated(t, fresh(t)) })
	t.Run("retention", func(t *testing.T) { retention(t, fresh(t)) })
	t.Run("resharding", func(t *testing.T) { resharding(t, k.Endpoint, c) })
}

// resharding changes the shards while records come, and starts the reader anew in between: each key stays in order.
func resharding(t *testing.T, endpoint string, c *kinesis.Client) {
	create(t, c, "changing")
	const keys, each = 10, 30
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	sent := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < each && err == nil; i++ {
			for key := 0; key < keys && err == nil; key++ {
				err = send(ctx, c, "changing", strconv.Itoa(key), strconv.Itoa(i))
			}
			if i == each/3 {
				_, uerr := c.UpdateShardCount(ctx, &kinesis.UpdateShardCountInput{StreamName: aws.String("changing"), TargetShardCount: aws.Int32(2), ScalingType: types.ScalingTypeUniformScaling})
				if uerr != nil {
					err = uerr
				}
			}
		}
		sent <- err
	}()
	positions, next := map[string]string{}, map[string]int{}
	for stored, goal := 0, keys*each/2; stored < keys*each; goal = keys * each {
		src, err := openStream(endpoint, "changing", positions)
		if err != nil {
			t.Fatal(err)
		}
		run, stop := context.WithCancel(ctx)
		ended := make(chan error)
		go func() { ended <- src.Run(run) }()
		for stored < goal {
			select {
			case <-src.Ready():
			case <-ctx.Done():
				t.Fatalf("%d of %d records: %+v", stored, goal, src.Status())
			}
			msgs := src.Take(nil, 50, 1<<20)
			if len(msgs) == 0 {
				continue
			}
			for _, p := range src.Positions(msgs) {
				positions[p.Part] = p.At
			}
			for _, m := range msgs {
				key := strings.TrimPrefix(m.Topic, "changing/")
				if string(m.Payload) != strconv.Itoa(next[key]) {
					t.Fatalf("key %s: record %s, want %d", key, m.Payload, next[key])
				}
				next[key]++
				stored++
			}
			src.Ack(msgs)
		}
		stop()
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	}
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
	if len(positions) < 3 {
		t.Errorf("the shards did not change: %v", positions)
	}
}

// target is read through a proxy, because the emulator would lose its streams in a restart.
func target(t *testing.T, addr string, c *kinesis.Client, name string) sourcetest.Target {
	var cut atomic.Bool
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addr})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if cut.Load() {
			panic(http.ErrAbortHandler)
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	add := func(name string) func(context.Context, ...string) error {
		create(t, c, name)
		return func(ctx context.Context, payloads ...string) error { return send(ctx, c, name, "bus", payloads...) }
	}
	return sourcetest.Target{Topic: name + "/bus", Keeps: true, Exact: true, Slow: true,
		New: Open, Config: streamConfig(proxy.URL, name), Send: add(name), Create: add,
		Outage: func(during func()) { cut.Store(true); during(); cut.Store(false) },
		Recreate: func() {
			_, err := c.DeleteStream(t.Context(), &kinesis.DeleteStreamInput{StreamName: &name})
			for err == nil && routine.Pause(t.Context(), 100*time.Millisecond) {
				_, err = c.DescribeStreamSummary(t.Context(), &kinesis.DescribeStreamSummaryInput{StreamName: &name})
			}
			add(name)
		}}
}

func aggregated(t *testing.T, target sourcetest.Target) {
	field := func(b []byte, n protowire.Number, value []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(b, n, protowire.BytesType), value)
	}
	put := target.Send
	target.Send = func(ctx context.Context, payloads ...string) error {
		body := field(nil, 1, []byte("bus"))
		for _, p := range payloads {
			body = field(body, 3, field(nil, 3, []byte(p)))
		}
		sum := md5.Sum(body)
		return put(ctx, aggregateMagic+string(body)+string(sum[:]))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	checks := sourcetest.Checks()
	i := slices.IndexFunc(checks, func(c sourcetest.Check) bool { return strings.HasPrefix(c.Name, "killed between") })
	if err := sourcetest.Hold(ctx, target, checks[i]); err != nil {
		t.Error(err)
	}
}

// retention pretends that the agent was stopped for two days: the shortest retention period is one.
func retention(t *testing.T, target sourcetest.Target) {
	name, positions := target.Config.Topics[0], map[string]string{}
	for round, want := range []uint64{0, 1, 0} {
		src, err := Open(target.Config, source.Env{Positions: positions, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		ended := make(chan error)
		go func() { ended <- src.Run(ctx) }()
		for len(src.Status().NotReady) > 0 && routine.Pause(ctx, 10*time.Millisecond) {
		}
		stop()
		if err := <-ended; err != nil || src.Status().Gaps["retention"] != want {
			t.Errorf("round %d: %v, %+v", round, err, src.Status())
		}
		o, _ := src.(*Source).origin(name)
		if round == 0 {
			o.Through -= (48 * time.Hour).Milliseconds()
		}
		positions[name] = o.String()
	}
}

func TestErrorsRevealNoPathOfTheEndpoint(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer server.Close()
	s, err := Open(streamConfig(server.URL+"/SESAME", ""), source.Env{Look: true})
	if err != nil {
		t.Fatal(err)
	}

	// Without topics, the source lists the streams, and returns the error of that.
	s.(*Source).cfg.Topics = nil
	if text := fmt.Sprint(s.(*Source).read(t.Context())); !strings.Contains(text, server.URL+"/(hidden)") {
		t.Error(text)
	}
}
