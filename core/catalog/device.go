package catalog

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// Device identifies a device to retire, by the values of columns of its stream.
type Device struct {
	Stream string            `json:"stream"`
	Key    map[string]string `json:"key"`
	Why    string            `json:"why,omitempty"`
	// Name is an alternative to Key: the device's name as a condition prints it. Retiring by name ends only the
	// device's conditions.
	Name string `json:"name,omitempty"`
}

// maxWhy is the maximum length of Device.Why, in bytes.
const maxWhy = 1 << 10

// RetireDevice ends the alerts of a device that will not send again, and lets its rows expire. The Reason of the result
// says what was affected.
func (c *Catalog) RetireDevice(ctx context.Context, d Device) (fsm.Result, error) {
	if len(d.Why) > maxWhy {
		return fsm.Result{}, errcode.Errorf(errcode.Invalid, "the reason has %d bytes, at most %d are kept", len(d.Why), maxWhy)
	}

	device, _, err := c.deviceOf("retire", d.Stream, d.Key)
	if err == nil && d.Name != "" {
		return c.retireByName(ctx, device.Name, d)
	}
	if err := cmp.Or(err, needsKey("retire", d.Key)); err != nil {
		return fsm.Result{}, err
	}

	stream := device.Name
	d.Key = device.Key
	what := stream
	why := "the device was retired"
	for _, name := range slices.Sorted(maps.Keys(d.Key)) {
		what += " " + name + "=" + d.Key[name]
	}
	if d.Why != "" {
		why += ": " + d.Why
	}

	hadCondition := c.HasCondition != nil && c.HasCondition(stream, d.Key)
	done, err := c.Do(ctx, "retire", what, d.Why, fsm.RetireDeviceItem(stream, d.Key, why))
	// The state machine does not know the evidence for conditions, so it may not find the device. Record the retirement
	// anyway.
	if hadCondition && errcode.Of(err) == errcode.NotFound {
		done, err = c.Do(ctx, "retire", what, d.Why, fsm.TickItem())
		done.Reason = "its conditions end"
	}
	return done, err
}

func (c *Catalog) retireByName(ctx context.Context, stream string, d Device) (fsm.Result, error) {
	key := map[string]string{condition.ByName: d.Name}
	switch {
	case len(d.Key) > 0:
		return fsm.Result{}, errcode.Errorf(errcode.Invalid, "give either the key of a device or its name, not both")
	case !feature.At(c.Level()).Has(feature.FurtherDevices):
		return fsm.Result{}, errcode.Errorf(errcode.Conflict,
			"retiring by name needs feature level 8: finish the upgrade of all nodes, or give the device's key")
	case c.HasCondition == nil || !c.HasCondition(stream, key):
		return fsm.Result{}, errcode.Errorf(errcode.NotFound,
			"no condition of %s names the device %q; signalbox status lists the conditions", stream, d.Name)
	}
	return c.Do(ctx, "retire", stream+" "+d.Name, d.Why, fsm.RetireDeviceItem(stream, key, ""))
}

// needsKey fails if a command was given no key.
func needsKey(command string, key map[string]string) error {
	if len(key) == 0 {
		return errcode.Errorf(errcode.Invalid, "say whom to %s: COLUMN=VALUE", command)
	}
	return nil
}

// deviceOf parses the key of a command in the declared types of a stream. It also returns the stream's time column.
func (c *Catalog) deviceOf(command, stream string, key map[string]string) (d engine.Selector, time string, err error) {
	tables := c.State.Tables()
	i := slices.IndexFunc(tables, func(t engine.TableInfo) bool { return t.Kind == ddl.KindStream && strings.EqualFold(t.Name, stream) })
	switch {
	case i < 0:
		return d, "", errcode.Errorf(errcode.NotFound, "there is no stream %q; signalbox query 'SHOW TABLES' lists them", stream)
	case !feature.At(c.Level()).Has(feature.DeviceKeys):
		return d, "", errcode.Errorf(errcode.Unavailable,
			"%s is possible when all nodes run this release; signalbox status says which do not", command)
	}

	named := map[int]bool{}
	for _, name := range slices.Sorted(maps.Keys(key)) {
		at := slices.IndexFunc(tables[i].Schema.Fields, func(f column.Field) bool { return strings.EqualFold(f.Name, name) })
		if at < 0 {
			return d, "", errcode.Errorf(errcode.Invalid, "the stream %s has no column %s", tables[i].Name, name)
		}
		if named[at] {
			return d, "", errcode.Errorf(errcode.Invalid, "the column %s is named twice: %s one device at a time", name, command)
		}
		named[at] = true
	}

	d, err = engine.Selector{Name: tables[i].Name, Key: key}.Parse(tables[i].Schema)
	return d, tables[i].Time, err
}
