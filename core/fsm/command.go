package fsm

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"

	"signalbox/core/fsm/outbox"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
	"signalbox/raftstore"
)

// ItemKind says what an item of an entry is. Append, never renumber.
type ItemKind byte

// The kinds of item.
const (
	ItemBatch        ItemKind = iota + 1 // an agent's sealed batch
	ItemHeartbeat                        // an agent's frontiers
	ItemGrant                            // an agent's Hello: session and epoch
	ItemLeaderReady                      // first entry of a term
	ItemTick                             // advances time; may carry the leader's chain, see CheckItem
	ItemChunk                            // a piece of the new rows of a static table
	ItemChange                           // a change of the declarations
	ItemSinkAck                          // cursors of sinks
	ItemRetire                           // stops expecting an agent that will not come back
	ItemPass                             // adds a credential
	ItemRevoke                           // removes a credential
	ItemAlertAction                      // a user's action on alerts
	ItemHealth                           // rows of ddl.HealthStream
	ItemRaise                            // raises the feature level
	ItemMark                             // starts recording the engine's input for a backfill, see MarkItem
	ItemForget                           // removes the readings of a device or a person
	ItemRetireDevice                     // a device will not send again
	ItemTombstone                        // replaces ItemForget from feature level 3
	ItemJob                              // a step of the job that completes a backfill or a forget
	ItemRefresh                          // begins a job that recomputes a range of rows
	ItemImport                           // readings for history alone, or the end of their import
	ItemArchive                          // moves an ArchiveCursor
	ItemReport                           // an agent's diagnosis or sign-off
	ItemFleetHealth                      // replaces ItemHealth from FleetLevel
	ItemPark                             // an operator parks an agent
	ItemFacts                            // see AgentFacts
	ItemFactsHealth                      // replaces ItemFleetHealth from feature.AgentFacts
	ItemQueryHealth                      // replaces ItemFactsHealth from feature.QueryHealth
	ItemGap                              // a GapStep
	ItemPrepare                          // announces an ItemChange, from feature.PreparedJoins

	ItemConditions      // rows of ddl.ConditionsStream, from feature.Conditions
	ItemAgentConditions // likewise, see AgentConditionsItem

	ItemLimits // from feature.LoggedLimits
	ItemUnsent // from feature.UnsentCommands
	ItemRows   // from feature.RowChanges

	ItemKnownKeys // from feature.KnownKeys
)

// Entry format and bounds.
const (
	firstVersion  = 2         // of entries at engine.FirstLevel; each level has the next one
	MaxItems      = 1024      // items in an entry
	MaxChunkBytes = 512 << 10 // bytes in one part of an upload
	MaxTableBytes = 256 << 20 // bytes in a whole upload
	MaxUploads    = 16        // concurrent uploads; a further one evicts the oldest
)

// Item is one command of an entry, encoded.
type Item struct {
	Kind   ItemKind
	Data   []byte
	Action *Action // what $audit records if the item is applied; nil = nothing
}

// withAction is set in the kind of an item whose action precedes its data.
const withAction = 0x80

// Control reports whether the item belongs to a change of the catalog, of static rows or of a job. Such an item gets an
// entry of its own.
func (i Item) Control() bool {
	switch i.Kind {
	case ItemChunk, ItemChange, ItemTombstone, ItemJob, ItemRefresh, ItemPrepare, ItemRows:
		return true
	}
	return false
}

// Header is what every entry carries.
type Header struct {
	Level int // the feature level at which the entry is written; 0 = the first
	Group uint32
	Clock int64 // µs, the proposing leader's clock: the tick
}

// EncodeEntry appends a log entry with a header and items to dst.
func EncodeEntry(dst []byte, h Header, items []Item) []byte {
	size := 2 + 3*binary.MaxVarintLen64
	for _, it := range items {
		size += 1 + binary.MaxVarintLen64 + len(it.Data)
	}
	dst = slices.Grow(dst, size)

	dst = append(dst, firstVersion+byte(max(h.Level, engine.FirstLevel)-engine.FirstLevel), wire.Protocol)
	dst = binary.AppendUvarint(dst, uint64(h.Group))
	dst = binary.AppendVarint(dst, h.Clock)
	dst = binary.AppendUvarint(dst, uint64(len(items)))

	for _, it := range items {
		if it.Action != nil {
			dst = wire.AppendRecord(append(dst, byte(it.Kind)|withAction), it.Action.truncated())
		} else {
			dst = append(dst, byte(it.Kind))
		}
		dst = codec.AppendBytes(dst, it.Data)
	}
	return dst
}

// checkVersion returns an error for an entry that a newer program wrote. Skipping the entry would lose readings, or
// make this node diverge. The first byte gives the feature level. The second is the version of the agent protocol,
// because entries contain messages of agents.
func checkVersion(entry []byte) error {
	if len(entry) < 2 {
		return nil
	}

	err := engine.Known(int(entry[0]) - firstVersion + engine.FirstLevel)
	if err == nil && entry[1] > wire.Protocol {
		err = fmt.Errorf(
			"it has messages of agents of protocol %d, and this program reads %d: install the release that wrote it, or a later one",
			entry[1], wire.Protocol)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", raftstore.ErrForeign, err)
	}
	return nil
}

// decodeEntry appends the items of an entry to items. Their Data aliases data.
func decodeEntry(data []byte, items []Item) (Header, []Item, error) {
	r := codec.NewReader(data, "entry")
	r.Take(2) // see checkVersion
	h := Header{Group: uint32(r.Uvarint()), Clock: r.Varint()}
	n := r.Count()
	if n > MaxItems {
		r.Fail("%d items, at most %d are allowed", n, MaxItems)
	}

	for range n {
		if r.Err() != nil {
			break
		}
		it := Item{Kind: ItemKind(r.Byte())}
		if it.Kind&withAction != 0 {
			it.Kind = it.Kind &^ withAction
			it.Action = &Action{r.String(), r.String(), r.String(), r.String(), r.String()}
		}
		it.Data = r.Bytes()
		items = append(items, it)
	}
	return h, items, r.End()
}

// BatchItem carries a batch's canonical body; the body is copied.
func BatchItem(id wire.BatchID, hash wire.Hash, body []byte) Item {
	d := make([]byte, 0, len(id.Agent)+60+len(body))
	d = codec.AppendString(d, id.Agent)
	d = binary.AppendUvarint(d, id.Epoch)
	d = binary.AppendUvarint(d, id.Seq)
	d = binary.AppendUvarint(d, id.First.Epoch)
	if id.First.Epoch != 0 {
		d = binary.AppendUvarint(d, id.First.Seq)
	}
	d = append(d, hash[:]...)
	return Item{Kind: ItemBatch, Data: append(d, body...)}
}

type batchItem struct {
	id   wire.BatchID
	hash wire.Hash
	body []byte
}

// decodeBatchItem returns the name of the agent as bytes, so that it can be looked up without an allocation.
func decodeBatchItem(d []byte) (agent []byte, b batchItem, err error) {
	r := codec.NewReader(d, "batch item")
	agent = r.Bytes()
	b.id.Epoch = r.Uvarint()
	b.id.Seq = r.Uvarint()
	b.id.First.Epoch = r.Uvarint()
	if b.id.First.Epoch != 0 {
		b.id.First.Seq = r.Uvarint()
	}
	b.hash = r.Hash()
	b.body = r.Take(r.Left())
	return agent, b, r.End()
}

// HeartbeatItem carries a heartbeat of an agent.
func HeartbeatItem(agent string, hb *wire.Heartbeat) Item {
	return Item{Kind: ItemHeartbeat, Data: wire.AppendMessage(codec.AppendString(nil, agent), hb)}
}

func decodeHeartbeatItem(d []byte) (string, *wire.Heartbeat, error) {
	r := codec.NewReader(d, "heartbeat item")
	agent := r.String()
	m, err := wire.DecodeMessage(r.Take(r.Left()))
	if err := r.End(); err != nil {
		return "", nil, err
	}
	hb, ok := m.(*wire.Heartbeat)
	if err == nil && !ok {
		err = fmt.Errorf("%w: not a heartbeat", codec.ErrCorrupt)
	}
	return agent, hb, err
}

// GrantItem submits an agent's Hello, which asks for its epoch and sequence number. The result carries a Welcome.
func GrantItem(h *wire.Hello) Item {
	return Item{Kind: ItemGrant, Data: wire.AppendMessage(nil, h)}
}

// LeaderReady is what a new leader announces in the first entry of its term.
type LeaderReady struct {
	Term    uint64
	Node    string
	Cluster string   // the cluster's identity; a change begins a new generation
	Sinks   []string // the cursors to keep: the leader's sinks by name, others as name@node
	Page    string   // the external URL of the web UI, from feature level 2 on; "" = unknown
}

// Fields implements wire.Record.
func (l *LeaderReady) Fields(f *wire.Fields) {
	wire.Uint(f, &l.Term)
	f.String(&l.Node, &l.Cluster)
	f.Strings(&l.Sinks)
	if f.More(l.Page != "") {
		f.String(&l.Page)
	}
}

// LeaderReadyItem encodes l.
func LeaderReadyItem(l LeaderReady) Item { return record(ItemLeaderReady, &l) }

// record returns an item whose data is the encoding of x.
func record(kind ItemKind, x wire.Record) Item {
	return Item{Kind: kind, Data: wire.AppendRecord(nil, x)}
}

// TickItem only advances time.
func TickItem() Item { return Item{Kind: ItemTick} }

// CheckItem is a tick that also carries the proposing node's chain after an entry. Every node compares it with its own.
func CheckItem(index, chain uint64) Item {
	return record(ItemTick, &checkpoint{index, chain})
}

// RaiseItem begins a feature level.
func RaiseItem(level int) Item {
	return record(ItemRaise, wire.RecordFunc(func(f *wire.Fields) { wire.Uint(f, &level) }))
}

// RetireItem says that an agent will not come back. If it makes contact anyway, it is expected again.
func RetireItem(agent string) Item {
	return record(ItemRetire, wire.RecordFunc(func(f *wire.Fields) { f.String(&agent) }))
}

// AlertActionItem carries a user's action on alerts.
func AlertActionItem(c alert.Action) Item { return Item{Kind: ItemAlertAction, Data: c.Append(nil)} }

func (s *state) alertAction(d []byte) Result {
	r := codec.NewReader(d, "action on alerts")
	c := alert.ReadAction(r)
	if err := r.End(); err != nil {
		return refuse(err)
	}
	done, err := s.engine.Act(c, s.tick)
	if err != nil {
		return refuse(err)
	}
	return Result{Verdict: Applied, Reason: done}
}

// HealthItem carries rows whose schema is ConditionsSchema or one that HealthSchemaAt returns.
func HealthItem(rows *column.Batch) Item {
	var enc codec.RowEncoder
	kind := ItemHealth
	switch rows.Schema {
	case ConditionsSchema:
		kind = ItemConditions
	case queryHealthSchema:
		kind = ItemQueryHealth
	case factsHealthSchema:
		kind = ItemFactsHealth
	case fleetHealthSchema:
		kind = ItemFleetHealth
	}
	return Item{Kind: kind, Data: enc.AppendRows(nil, rows)}
}

// deviceKey selects the readings of a stream whose columns have the values in key.
type deviceKey struct {
	stream string
	key    map[string]string
}

// Fields implements wire.Record.
func (x *deviceKey) Fields(f *wire.Fields) {
	f.String(&x.stream)
	names := slices.Sorted(maps.Keys(x.key))
	wire.List(f, &names, math.MaxInt, "columns", func(name *string) {
		value := x.key[*name]
		f.String(name, &value)
		x.key[*name] = value
	})
}

// ForgetItem removes the readings that a stream has received so far and whose columns have the values in key. It is the
// command of feature level 2, and leaves the tables as they are; see ForgetJobItem.
func ForgetItem(stream string, key map[string]string) Item {
	return record(ItemForget, &deviceKey{stream, maps.Clone(key)})
}

func (m *Machine) forget(d []byte) error {
	x := deviceKey{key: map[string]string{}}
	if err := wire.ReadRecord(d, "forget item", &x); err != nil {
		return err
	}
	m.st.engine.Forget(x.stream, x.key)
	m.forgetReadings(engine.Selector{Name: x.stream, Key: x.key}, m.st.index)
	return nil
}

// retiredDevice is the data of an ItemRetireDevice.
type retiredDevice struct {
	deviceKey
	why string
}

// Fields implements wire.Record.
func (x *retiredDevice) Fields(f *wire.Fields) {
	x.deviceKey.Fields(f)
	f.String(&x.why)
}

// RetireDeviceItem says that the device with these values in columns of a stream will not send again.
func RetireDeviceItem(stream string, key map[string]string, why string) Item {
	return record(ItemRetireDevice, &retiredDevice{deviceKey{stream, maps.Clone(key)}, why})
}

func (m *Machine) retireDevice(d []byte) Result {
	x := retiredDevice{key: map[string]string{}}
	if err := wire.ReadRecord(d, "retire-device item", &x); err != nil {
		return refuse(err)
	}

	// Record the removal first, because it is needed even if the device's readings never reached a rule.
	m.st.noteRemoval(condition.Removal{Stream: x.stream, Key: x.key})
	if _, byName := x.key[condition.ByName]; byName && m.st.features().Has(feature.FurtherDevices) {
		return Result{Verdict: Applied, Reason: "its conditions end"}
	}

	done, err := m.st.engine.Retire(x.stream, x.key, x.why)
	if err != nil {
		return refuse(err)
	}
	return Result{Verdict: Applied, Reason: done}
}

// Upload identifies data that is sent in several ItemChunk items, such as the rows of a static table. Those rows have
// the table's declared schema.
type Upload struct {
	Table string
	ID    [16]byte
	Parts int
}

// ChunkItem carries one part of an upload, where 0 <= part < u.Parts. Rows are encoded with codec.AppendRows.
func ChunkItem(u Upload, part int, rows []byte) Item {
	return record(ItemChunk, &chunk{u, part, rows})
}

// Fields implements wire.Record.
func (u *Upload) Fields(f *wire.Fields) {
	f.String(&u.Table)
	f.Fixed(u.ID[:])
	wire.Uint(f, &u.Parts)
}

type chunk struct {
	Upload
	part int
	rows []byte
}

// Fields implements wire.Record.
func (c *chunk) Fields(f *wire.Fields) {
	c.Upload.Fields(f)
	wire.Uint(f, &c.part)
	f.Rest(&c.rows)
}

// SinkAck advances the cursors of sinks, and reports rows that a sink has refused permanently.
type SinkAck struct {
	Cursors []SinkCursor
	Refused []SinkRefusal
	Reports []outbox.Report // since feature.SinkPolicy
}

// SinkCursor is a cursor's new position.
type SinkCursor = outbox.Cursor

// SinkRefusal is a row that a sink will never take.
type SinkRefusal struct {
	Sink, Table, Detail, Row string
	Time                     int64 // µs
}

// Fields implements wire.Record.
func (a *SinkAck) Fields(f *wire.Fields) {
	wire.List(f, &a.Cursors, math.MaxInt, "cursors", func(c *SinkCursor) { c.Fields(f) })
	wire.List(f, &a.Refused, math.MaxInt, "rows", func(r *SinkRefusal) {
		f.String(&r.Sink, &r.Table, &r.Detail, &r.Row)
		f.Int(&r.Time)
	})
	if f.More(len(a.Reports) > 0) {
		wire.List(f, &a.Reports, math.MaxInt, "reports", func(r *outbox.Report) { r.Fields(f) })
	}
}

// SinkAckItem encodes a.
func SinkAckItem(a SinkAck) Item { return record(ItemSinkAck, &a) }
