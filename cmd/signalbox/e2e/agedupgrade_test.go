package e2e

import (
	"bufio"
	"context"
	"database/sql"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine"
)

var agedBuses = flag.Int("aged-buses", 8, "the size of TestAgedSites: each bus has 8,064 past readings, and sends 4 a second")

// TestAgedSites upgrades sites of 0.6.0 and 0.9.0 that have four weeks of data, under load, with open alerts and a bus that
// is offline. It kills the leader while results.db migrates. Each site must end like a twin of one node that got the same
// readings and was left alone, apart from agedDifferences.
func TestAgedSites(t *testing.T) {
	suite.Part(t, "upgrade")
	t.Parallel()
	cassandra := devservices.Cassandra(t)

	// These are not parallel subtests, which would keep Cassandra running while they queue behind other tests.
	var running sync.WaitGroup
	for _, from := range []release{releases[5], releases[8]} {
		running.Go(func() {
			t.Run(from.commit[:7], func(t *testing.T) { upgradeAgedSite(t, from, cassandra) })
		})
	}
	running.Wait()
}

// The buses with a part in the story. Only b01 serves the route r1.
const (
	firingBus       = "b01"
	acknowledgedBus = "b02"
	silencedBus     = "b03"
	tunnelBus       = "t1"
)

func upgradeAgedSite(t *testing.T, from release, cassandra *devservices.CassandraNode) {
	p := &agedPair{t: t, began: time.Now(), full: map[string]bool{}}
	p.upgraded = startAgedSite(t, "upgraded", coreNodes, from, cassandra)
	p.twin = startAgedSite(t, "twin", 1, from, cassandra)
	p.importPast()
	stop := p.drive()
	defer stop()
	p.age()

	// The site of 0.9.0 is first upgraded with its level pinned, and rolled back.
	p.upgradedAt = time.Now()
	s, today := p.upgraded, filepath.Dir(program(t, "signalbox-core"))
	s.signalbox("backup", t.TempDir())
	if from == releases[8] {
		pin := fmt.Sprint("--feature-level=", from.level)
		p.roll(s.cores, today, pin)
		p.roll(s.cores, s.older, pin)
	}
	p.roll(s.cores[:2], today)
	p.raiseLevel(today)

	install(s.depot, today)
	s.depot.start()
	p.incident("the upgrade of the agent")
	p.endOutage()
	stop()
	p.compare(cassandraSession(t, cassandra.Host))
}

// agedPair is a site and its twin, which get the same readings with the same timestamps.
type agedPair struct {
	t              *testing.T
	upgraded, twin *agedSite
	began          time.Time
	agedAt         time.Time // what was delivered before this must not be repeated after upgradedAt
	upgradedAt     time.Time // when the upgrade began
	incidents      int

	mu      sync.Mutex
	now     time.Time       // the timestamp of the last reading
	full    map[string]bool // by bus
	cooled  bool            // the charger
	counted int             // readings of the stream bus, including the imported ones
}

func (p *agedPair) sites() []*agedSite { return []*agedSite{p.upgraded, p.twin} }

func (p *agedPair) logf(format string, args ...any) {
	p.t.Helper()
	p.t.Logf("%3.0f s: %s", time.Since(p.began).Seconds(), fmt.Sprintf(format, args...))
}

// pastReadings is the number that each bus has in four weeks, at one in five minutes.
const pastReadings = 28 * 24 * 12

// pastBegins is within the default retention of 30 days, so that no row expires during the test.
func (p *agedPair) pastBegins() time.Time {
	return p.began.Add(-28*24*time.Hour - time.Hour).Truncate(time.Second)
}

func (p *agedPair) importPast() {
	path := filepath.Join(p.t.TempDir(), "past.csv")
	file, err := os.Create(path)
	if err != nil {
		p.t.Fatal(err)
	}
	defer file.Close()

	csv := bufio.NewWriter(file)
	fmt.Fprintln(csv, "time,bus,route,passengers,door,speed")
	for i := range pastReadings {
		at := p.pastBegins().Add(time.Duration(i) * 5 * time.Minute).UTC().Format(time.RFC3339)
		for bus := 1; bus <= *agedBuses; bus++ {
			fmt.Fprintf(csv, "%s,b%02d,past,%d,%t,%d.5\n", at, bus, (i*7+bus)%50, i/500%2 == 1, i*bus%80)
			p.counted++
		}
	}
	if err := csv.Flush(); err != nil {
		p.t.Fatal(err)
	}

	for _, s := range p.sites() {
		s.signalbox("import", "bus", path, "--yes")
		s.awaitTrue(fmt.Sprintf("SELECT count(*) = %d FROM readings", p.counted))
	}
	p.logf("imported %d readings", p.counted)
}

// drive sends readings until stop is called. Their timestamps have no gaps, even if the machine stalls.
func (p *agedPair) drive() (stop func()) {
	ctx, cancel := context.WithCancel(p.t.Context())
	var driving sync.WaitGroup
	driving.Go(func() {
		at := time.Now().Truncate(time.Second)
		for tick := 0; ctx.Err() == nil; tick++ {
			p.sendTick(tick, at)
			at = at.Add(250 * time.Millisecond)
			pass(ctx, time.Until(at))
		}
	})
	return func() {
		cancel()
		driving.Wait()
	}
}

func (p *agedPair) sendTick(tick int, at time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.now = at
	reading := func(bus, route string, n int) string {
		passengers := (tick + n) % 50
		if p.full[bus] {
			passengers = 70
		}
		p.counted++
		const format = "bus,bus=%s,route=%s passengers=%di,door=%t,speed=%d.5 %d\n"
		return fmt.Sprintf(format, bus, route, passengers, (tick+n)/20%2 == 1, tick*n%80, at.UnixNano())
	}

	celsius := 90
	if p.cooled {
		celsius = 20
	}
	lines := fmt.Sprintf("charger,charger=c1 celsius=%di %d\n", celsius, at.UnixNano())
	for n := 1; n <= *agedBuses; n++ {
		lines += reading(fmt.Sprintf("b%02d", n), fmt.Sprint("r", min(n, 2)), n)
	}
	p.send("depot", lines)
	p.send("tunnel", reading(tunnelBus, "r2", 0))
}

// sendOne sends a reading of a bus that does not report regularly.
func (p *agedPair) sendOne(agent, bus, route string, passengers int, age time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counted++
	p.now = p.now.Add(time.Millisecond)
	const format = "bus,bus=%s,route=%s passengers=%di,door=false,speed=0.5 %d"
	p.send(agent, fmt.Sprintf(format, bus, route, passengers, p.now.Add(-age).UnixNano()))
}

func (p *agedPair) send(agent, lines string) {
	for _, s := range p.sites() {
		if token := s.devices.Publish("in/"+agent, 1, false, lines); !token.WaitTimeout(patience) || token.Error() != nil {
			p.t.Errorf("publish at %s: %v", s.keyspace, token.Error())
		}
	}
}

func (p *agedPair) setFull(bus string, full bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.full[bus] = full
}

func (p *agedPair) awaitNotified(receiver string, parts ...string) {
	p.t.Helper()
	for _, s := range p.sites() {
		s.awaitNotified(receiver, parts...)
	}
}

// age gives both sites their firing, acknowledged, silenced and pending alerts, and takes a bus offline.
func (p *agedPair) age() {
	p.send("tunnel", fmt.Sprintf("beacon,beacon=k1 volts=12i %d", time.Now().UnixNano()))
	for _, s := range p.sites() {
		s.awaitTrue("SELECT count(*) = 1 FROM beacon")
		s.awaitTrue("SELECT count(*) > 0 FROM doors WHERE bus = '" + tunnelBus + "'")
		s.signalbox("alerts", "silence", "Full", "bus="+silencedBus, "--for", "24h", "--why", "a football match")
	}
	for _, bus := range []string{firingBus, acknowledgedBus, silencedBus} {
		p.setFull(bus, true)
	}
	for _, s := range p.sites() {
		s.enterTunnel()
		s.awaitNotified("phone", "Full firing", "bus:"+acknowledgedBus)
		s.signalbox("alerts", "ack", "Full", "bus="+acknowledgedBus, "--why", "a second bus is coming")
		s.apply(filepath.Join(s.dir, "escalation.yaml"))
	}
	p.awaitNotified("manager", "Full firing", "bus:"+firingBus)
	p.awaitNotified("phone", "ChargerHot firing")
	p.agedAt = time.Now()

	// The backlog gets an incident, and a reading that is too old to revise a window.
	p.setFull(tunnelBus, true)
	p.sendOne("tunnel", "t2", "night", 5, 72*time.Hour)
	for _, rule := range []string{"SiteOffline", "BeaconSilent", "RouteFull"} {
		p.awaitNotified("phone", rule+" firing")
	}
	p.setFull(tunnelBus, false)
	p.logf("the alerts are firing, and %s is offline", tunnelBus)
}

// incident resolves the alert of the previous incident, and fires one for a new bus. So each step of the upgrade has
// an alert that begins before it and ends after it.
func (p *agedPair) incident(after string) {
	p.incidents++
	if p.incidents > 1 {
		previous := fmt.Sprintf("x%02d", p.incidents-1)
		p.sendOne("depot", previous, "r2", 10, 0)
		p.awaitNotified("phone", "Full resolved", "bus:"+previous)
	}

	bus := fmt.Sprintf("x%02d", p.incidents)
	p.sendOne("depot", bus, "r2", 70, 0)
	p.awaitNotified("phone", "Full firing", "bus:"+bus)
	p.logf("notified after %s", after)
}

// roll restarts nodes one at a time with the program of a folder. Each then leads, so that the others read what it writes.
func (p *agedPair) roll(nodes []*process, dir string, flags ...string) {
	s := p.upgraded
	for _, node := range nodes {
		install(node, dir, flags...)
		node.start()
		s.awaitLevel(s.from.level)
		eventually(p.t, node.name+" to lead", func(context.Context) error {
			if s.cores[s.leads()] == node {
				return nil
			}
			_, problem, _ := run(p.t, "signalbox", "cluster", "transfer", "--core", s.urls(), node.name)
			return fmt.Errorf("it does not yet: %s", problem)
		})

		if dir == s.older {
			p.incident("the rollback of " + node.name)
		} else {
			p.incident("the upgrade of " + node.name)
		}
	}
}

// raiseLevel upgrades the last node, and kills the leader while it migrates the table readings.
func (p *agedPair) raiseLevel(today string) {
	s := p.upgraded
	last := s.cores[coreNodes-1]
	install(last, today)
	leader := s.cores[s.leads()]
	p.killWhileMigrating(leader, last.start)
	p.incident("the kill")

	leader.start()
	s.awaitLevel(engine.Level)
	for _, node := range s.cores {
		eventually(p.t, "the end of the migration on "+node.name, func(ctx context.Context) error {
			const plain = "SELECT name FROM sqlite_schema WHERE name = 'readings' OR name GLOB '_signalbox_plain_*'"
			names, err := rowsOf(ctx, filepath.Join(s.dir, node.name, "results.db"), plain)
			if err == nil && fmt.Sprint(names) != "[]" {
				return fmt.Errorf("it has the plain tables %v", names)
			}
			return err
		})
	}
	p.logf("all nodes have migrated")
}

// killWhileMigrating watches a node's results.db from before begin is called. The migration first gives the plain table a
// hidden name, and then moves its rows from the oldest on. The node is killed once it has committed half of the full
// transactions, which in the smallest site are none.
func (p *agedPair) killWhileMigrating(node *process, begin func()) {
	path := filepath.Join(p.upgraded.dir, node.name, "results.db")
	results, err := sql.Open("sqlite", "file:"+path+"?mode=ro&_pragma=busy_timeout(5000)")
	if err != nil {
		p.t.Fatal(err)
	}
	defer results.Close()

	const rowsPerTransaction = 1 << 17
	moved := *agedBuses * pastReadings / rowsPerTransaction / 2 * rowsPerTransaction
	var threshold string
	if err := results.QueryRow("SELECT time FROM readings ORDER BY time LIMIT 1 OFFSET ?", max(0, moved-*agedBuses)).Scan(&threshold); err != nil {
		p.t.Fatal(err)
	}
	begin()
	deadline := time.Now().Add(4 * patience)
	for reached := false; !reached; pass(p.t.Context(), 2*time.Millisecond) {
		err := results.QueryRow("SELECT min(time) >= ? FROM _signalbox_plain_readings", threshold).Scan(&reached)
		if time.Now().After(deadline) {
			p.t.Fatalf("the migration on %s has not begun, or not come far enough: %v", node.name, err)
		}
	}
	node.kill()

	var left int
	if err := results.QueryRow("SELECT count(*) FROM _signalbox_plain_readings").Scan(&left); err != nil || left == 0 {
		p.t.Fatalf("%s was killed only after its migration: %v", node.name, err)
	}
	p.logf("killed %s, which had %d plain rows of readings left", node.name, left)
}

// endOutage brings the offline bus back, and ends some of the alerts from before the upgrade.
func (p *agedPair) endOutage() {
	for _, s := range p.sites() {
		s.link.Restore(0)
	}
	p.awaitNotified("phone", "SiteOffline resolved")

	p.mu.Lock()
	p.full[firingBus] = false
	p.cooled = true
	p.mu.Unlock()
	p.awaitNotified("manager", "Full resolved", "bus:"+firingBus)
	p.awaitNotified("phone", "RouteFull resolved")
	p.awaitNotified("phone", "ChargerHot resolved")
	p.logf("%s is back", tunnelBus)
}
