package main

import (
	"bytes"
	"context"
	"fmt"
	"hash/fnv"
	"math"
	"strings"
	"text/template"
	"time"

	"github.com/spf13/cobra"

	"signalbox/cmd/config"
	"signalbox/internal/quantity"
	"signalbox/simulator/load"
)

// devicesConfig describes simulated devices of any kind. Templates define their names, topics and payloads.
type devicesConfig struct {
	Count   int                  `yaml:"count" default:"40" help:"number of devices"`
	Every   time.Duration        `yaml:"every" default:"10s" help:"reporting interval; devices are staggered"`
	Name    string               `yaml:"name" default:"device%02d" help:"device name: a format such as %02d, or a template with .N"`
	Topic   string               `yaml:"topic" default:"devices/{{.Name}}" help:"topic template, with the same fields as payload"`
	Payload string               `yaml:"payload" default:"{\"celsius\": {{.Around 21 2}}}" help:"Go template with .Name, .N (device number), .Time, .Around MIDDLE SPREAD, .Sometimes PERCENT DURATION, .After TIME and .Total PER_HOUR; an empty payload is not sent"`
	MQTT    load.PublisherConfig `yaml:"mqtt" help:"the broker; its topic is not used"`
}

func devicesCommand() *cobra.Command {
	var cfg devicesConfig
	return config.Command("devices", "Simulate devices from a payload template", "SIGNALBOX_SIM_", &cfg, func(c *cobra.Command) error {
		d, err := newDevices(cfg, time.Now())
		if err != nil {
			return err
		}
		p, err := load.Connect(c.Context(), cfg.MQTT)
		if err != nil {
			return err
		}

		fmt.Fprintf(c.OutOrStdout(), "%d devices publish every %s to %s; ctrl-C stops them\n", cfg.Count, cfg.Every, cfg.MQTT.Broker)
		return finish(c, p, d.run(c.Context(), p))
	})
}

// devices generates the messages of all devices. Messages are numbered from 0 at the time begun, and go round the
// devices in turn.
type devices struct {
	devicesConfig
	begun                time.Time
	name, topic, payload *template.Template
}

func newDevices(cfg devicesConfig, begun time.Time) (d *devices, err error) {
	if cfg.Count < 1 || cfg.Every < time.Millisecond {
		return nil, fmt.Errorf("count must be at least 1, and every at least 1ms")
	}

	d = &devices{devicesConfig: cfg, begun: begun}
	if d.name, err = template.New("name").Parse(cfg.Name); err == nil {
		d.topic, err = template.New("topic").Parse(cfg.Topic)
	}
	if err == nil {
		d.payload, err = template.New("payload").Parse(cfg.Payload)
	}
	if err == nil {
		_, _, err = d.message(0) // some mistakes show only when a template is executed
	}
	if err != nil {
		return nil, err
	}

	first, err := d.nameOf(&device{N: 1})
	if last, _ := d.nameOf(&device{N: cfg.Count}); err == nil && cfg.Count > 1 && first == last {
		err = fmt.Errorf("name: all %d devices are called %q; write %%02d where the number belongs", cfg.Count, first)
	}
	return d, err
}

// nameOf returns the name of a device. It executes the name template, and formats a result that contains % with the
// device's number.
func (d *devices) nameOf(x *device) (string, error) {
	var b strings.Builder
	if err := d.name.Execute(&b, x); err != nil || !strings.Contains(b.String(), "%") {
		return b.String(), err
	}

	name := fmt.Sprintf(b.String(), x.N)
	if strings.Contains(name, "%!") {
		return "", fmt.Errorf("name: %q has no place for the number of a device, such as %%02d", d.Name)
	}
	return name, nil
}

// run publishes each message when it is due, until ctx ends.
func (d *devices) run(ctx context.Context, p *load.Publisher) error {
	for i := 0; ; i++ {
		topic, payload, err := d.message(i)
		if err != nil {
			return err
		}

		if load.SleepUntil(ctx, d.due(i)) != nil {
			return nil
		}
		if len(payload) == 0 {
			continue
		}
		if err := p.Publish(ctx, i%d.Count, topic, payload); err != nil {
			return nil // the user has stopped the command
		}
	}
}

// due returns the time at which message i is sent.
func (d *devices) due(i int) time.Time {
	return d.begun.Add(time.Duration(float64(i) * float64(d.Every) / float64(d.Count)))
}

func (d *devices) message(i int) (topic string, payload []byte, err error) {
	n := i%d.Count + 1
	x := &device{N: n, Time: d.due(i).UTC(), begun: d.begun}
	if x.Name, err = d.nameOf(x); err != nil {
		return "", nil, err
	}

	var t, p bytes.Buffer
	if err = d.topic.Execute(&t, x); err == nil {
		err = d.payload.Execute(&p, x)
	}
	return t.String(), bytes.TrimSpace(p.Bytes()), err
}

// device is one device at the time of one message. Templates can use its exported fields and methods.
type device struct {
	N     int
	Name  string
	Time  time.Time
	begun time.Time
}

// draw returns a pseudo-random number in [0, 1) that depends only on the device's number and on what.
func (d *device) draw(what int64) float64 {
	h := fnv.New64a()
	fmt.Fprint(h, d.N, " ", what)
	return float64(h.Sum64()%1e6) / 1e6
}

// Around returns a value that drifts slowly within spread of middle, with a different phase on each device.
func (d *device) Around(middle, spread float64) float64 {
	t := float64(d.Time.UnixMilli()) / 1000
	slow := math.Sin(2 * math.Pi * (t/5400 + d.draw(1)))
	quick := math.Sin(2 * math.Pi * (t/420 + d.draw(2)))
	return math.Round(10*(middle+spread*(0.6*slow+0.4*quick))) / 10
}

// Sometimes divides time into periods of the length spell, and reports true throughout about percent % of them.
func (d *device) Sometimes(percent float64, spell string) (bool, error) {
	each, err := quantity.Duration(spell)
	if err != nil || each <= 0 {
		return false, fmt.Errorf("Sometimes: %q is no time such as 3m", spell)
	}
	return 100*d.draw(d.Time.UnixNano()/int64(each)) < percent, nil
}

// After reports whether the devices have been running for at least the given duration.
func (d *device) After(running string) (bool, error) {
	t, err := quantity.Duration(running)
	return d.Time.Sub(d.begun) >= t, err
}

// Total returns a counter that has risen evenly since the beginning of the year. Each device has its own rate, between
// 0.5 and 1.5 times perHour.
func (d *device) Total(perHour float64) float64 {
	year := time.Date(d.Time.Year(), 1, 1, 0, 0, 0, 0, time.UTC)
	return math.Round(1000*perHour*(0.5+d.draw(3))*d.Time.Sub(year).Hours()) / 1000
}
