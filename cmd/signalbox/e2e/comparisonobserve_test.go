package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/chromedp/chromedp"
	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/gocql/gocql"
)

// observation is something that a user of a site can see. Its value must not depend on timing: it leaves out receive
// times, sequence numbers, and amounts that vary with the speed of the machine.
type observation struct {
	name string
	read func(context.Context, *deployment) (any, error)
}

func (d *deployment) query(ctx context.Context, query, format string) (string, error) {
	return get(ctx, "http://"+d.addr+"/v1/query?"+url.Values{"q": {query}, "format": {format}}.Encode())
}

// queried observes the rows of a query as objects, so that a new column is no difference.
func queried(name, query string) observation {
	return observation{name, func(ctx context.Context, d *deployment) (any, error) {
		text, err := d.query(ctx, query, "jsonl")
		return append([]any{}, values([]byte(text))...), err
	}}
}

// inSQLite observes results.db as other programs read it.
func inSQLite(name, query string) observation {
	return observation{name, func(ctx context.Context, d *deployment) (any, error) {
		return rowsOf(ctx, d.path("core/results.db"), query)
	}}
}

// inCassandra observes the sorted rows of a SELECT JSON. SIDE stands for "old" or "new".
func inCassandra(name string, session *gocql.Session, query string) observation {
	return observation{name, func(ctx context.Context, d *deployment) (any, error) {
		rows := session.Query(strings.ReplaceAll(query, "SIDE", d.label)).WithContext(ctx).Iter()
		var lines []string
		for line := ""; rows.Scan(&line); {
			lines = append(lines, line)
		}
		slices.Sort(lines)
		return append([]any{}, values([]byte(strings.Join(lines, "\n")))...), rows.Close()
	}}
}

// archived observes whether the archive has files of a stream.
func archived(name, stream string) observation {
	return observation{name, func(_ context.Context, d *deployment) (any, error) {
		return d.hasArchived(stream), nil
	}}
}

func (d *deployment) hasArchived(stream string) bool {
	files, _ := filepath.Glob(d.path("archive/" + stream + "/*/*.parquet")) // the pattern is well formed
	return len(files) > 0
}

// alertsOf observes what each device's alert has notified so far, and its retained state. It is a list, because a
// further alert is a difference.
func alertsOf(name, rule string) observation {
	return observation{name, func(ctx context.Context, d *deployment) (any, error) {
		facts := []string{}
		for _, a := range d.phone.of(rule) {
			facts = append(facts, a.Labels["id"]+" notified "+a.Status)
		}
		states, err := d.retained(ctx, "signalbox/state/+/"+rule+"/#")
		for _, payload := range states {
			var a alertMessage
			err = errors.Join(err, json.Unmarshal(payload, &a))
			facts = append(facts, a.Labels["id"]+" retained "+a.State)
		}
		slices.Sort(facts)
		return slices.Compact(facts), err
	}}
}

// notificationOf observes the value, labels and annotations with which an alert was first notified.
func notificationOf(rule, device string) observation {
	return observation{"notification of " + rule, func(_ context.Context, d *deployment) (any, error) {
		alert, _ := d.phone.first(rule, device, "firing")
		return alert, nil
	}}
}

// retainedRows observes the retained rows of a table by topic: the given columns, or else all.
func retainedRows(name, table string, columns ...string) observation {
	return observation{name, func(ctx context.Context, d *deployment) (any, error) {
		messages, err := d.retained(ctx, "signalbox/table/"+table+"/#")
		rows := map[string]any{}
		for topic, payload := range messages {
			var message struct{ Row map[string]any }
			err = errors.Join(err, decodeNumbers(payload, &message))
			for column := range message.Row {
				if len(columns) > 0 && !slices.Contains(columns, column) {
					delete(message.Row, column)
				}
			}
			rows[topic] = message.Row
		}
		return rows, err
	}}
}

// retained returns what a new subscriber gets, by topic.
func (d *deployment) retained(ctx context.Context, filter string) (map[string][]byte, error) {
	const marker = "end-of-retained" // the broker delivers in order
	var mu sync.Mutex
	messages, complete := map[string][]byte{}, make(chan struct{})
	receive := func(_ paho.Client, m paho.Message) {
		mu.Lock()
		defer mu.Unlock()
		if m.Topic() == marker {
			close(complete)
		} else if m.Retained() {
			messages[m.Topic()] = m.Payload()
		}
	}
	c := paho.NewClient(paho.NewClientOptions().AddBroker(d.outputs.URL).SetAutoReconnect(false))
	defer c.Disconnect(0)
	if token := c.Connect(); token.Wait() && token.Error() != nil {
		return nil, token.Error()
	}
	filters := map[string]byte{filter: 0, marker: 0}
	if token := c.SubscribeMultiple(filters, receive); token.Wait() && token.Error() != nil {
		return nil, token.Error()
	}
	c.Publish(marker, 0, false, "")
	select {
	case <-complete:
		return messages, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("read retained messages: %w", ctx.Err())
	}
}

// panels opens each dashboard in a browser. The observation is the text of a figure, and the number of rows that each
// chart is drawn from. A chart is recognized by the name that its query gives to a column.
func (s *site) panels(name, figure string, charts ...string) observation {
	t := s.t
	t.Helper()
	b := openBrowser(t, "about:blank")
	b.do(t, chromedp.EmulateViewport(desktop, 3000))
	shown := map[*deployment]map[string]string{}
	for _, d := range s.sides {
		b.do(t, chromedp.Navigate("http://"+d.addr))
		element := fmt.Sprintf("document.getElementById(%q)", "figure:"+figure)
		b.until(t, "Boolean("+element+")")
		shown[d] = map[string]string{figure: evaluate[string](t, b, element+".textContent")}
		for _, column := range charts {
			request := fmt.Sprintf(`performance.getEntriesByType('resource').findLast(
				(r) => new URL(r.name).searchParams.get('q')?.includes(' AS %s '))?.name`, column)
			b.until(t, "Boolean("+request+")")
			shown[d][column] = rowCount(s, evaluate[string](t, b, request))
		}
	}
	b.do(t, chromedp.Navigate("about:blank")) // a dashboard keeps polling
	return observation{name, func(_ context.Context, d *deployment) (any, error) { return shown[d], nil }}
}

// rowCount repeats a request of the browser.
func rowCount(s *site, address string) (rows string) {
	eventually(s.t, address, func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		rows = response.Header.Get("Signalbox-Rows") + " rows"
		return nil
	})
	return rows
}
