package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"signalbox/deploy/dev/cookbook"
	"signalbox/deploy/dev/suite"
)

// startSwitching runs a recipe of deploy/cookbook/commands. gets waits until the machines have had exactly some commands.
func startSwitching(t *testing.T, recipe map[string]string) (p *plant, gets func(want string)) {
	p = startPlant(t, recipe)

	var mu sync.Mutex
	var commands []string
	await(t, p.devices.Subscribe("cmnd/#", 1, func(_ paho.Client, m paho.Message) {
		mu.Lock()
		defer mu.Unlock()
		commands = append(commands, m.Topic()+" "+string(m.Payload()))
	}))

	return p, func(want string) {
		t.Helper()
		eventually(t, "the commands", func(context.Context) error {
			mu.Lock()
			defer mu.Unlock()
			if got := strings.Join(commands, ", "); got != want {
				return fmt.Errorf("%q, want %q", got, want)
			}
			return nil
		})
	}
}

func TestASwitchOnADashboardCommandsADevice(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	p, gets := startSwitching(t, cookbook.Files(t, "commands/switch-from-a-dashboard"))
	p.report(t, "saw", `state="stop"`, time.Now())

	b := openBrowser(t, p.url(0))
	b.open(t, "/")
	choose := func(shown, next string) {
		b.clickText(t, "[id='rows:Machines'] button", shown)
		b.clickText(t, "dialog button", next)
		b.until(t, `!document.querySelector('dialog')`)
	}
	choose("Choose…", "ON")
	gets("cmnd/saw/POWER ON")

	// Neither a reading nor Clear sends a command.
	p.report(t, "saw", `state="run"`, time.Now())
	b.contains(t, "[id='rows:Machines']", "run")
	choose("ON", "Clear")
	choose("Choose…", "OFF")
	gets("cmnd/saw/POWER ON, cmnd/saw/POWER OFF")
}

func TestAWeeklyScheduleSwitchesASilentDevice(t *testing.T) {
	suite.Part(t, "mqtt")
	t.Parallel()
	recipe := cookbook.Files(t, "commands/weekly-schedule")
	recipe["pipeline.sql"] = strings.ReplaceAll(recipe["pipeline.sql"], "'HH:mm'", "'HH:mm:ss'") // so that a period can be short
	recipe["pipeline.sql"] = strings.ReplaceAll(recipe["pipeline.sql"], ", 5, '0')", ", 8, '0')")
	recipe["schedule.csv"] = "machine_id,day,on_at,off_at\nsaw,Mon,0:00:00,0:00:00\n"

	// In this zone, the period does not cross midnight, and it is later than 1:00.
	zone := "Europe/Vienna"
	if hour := time.Now().UTC().Hour(); hour >= 20 || hour < 1 {
		zone = "America/Chicago"
	}
	recipe["pipeline.sql"] = strings.ReplaceAll(recipe["pipeline.sql"], "Europe/Vienna", zone)
	place, err := time.LoadLocation(zone)
	if err != nil {
		t.Fatal(err)
	}

	p, gets := startSwitching(t, recipe)
	p.report(t, "saw", `state="stop"`, time.Now())
	gets("cmnd/saw/POWER OFF")

	// A time without its leading zero is not later than all others.
	mustRun(t, "signalbox", "rows", "set", "--overwrite", "--core", p.url(0), "schedule", "machine_id=saw",
		"day="+time.Now().In(place).Format("Mon"), "on_at=00:00:00", "--to", "off_at=1:00:00")

	// Only the passing of time switches it on.
	now := time.Now().In(place)
	period := []string{"rows", "set", "--overwrite", "--core", p.url(0), "schedule", "machine_id=saw", "day=" + now.Format("Mon"),
		"on_at=" + now.Add(4*time.Second).Format(time.TimeOnly), "--to"}
	mustRun(t, "signalbox", append(period, "off_at=24:00:00")...)
	gets("cmnd/saw/POWER OFF, cmnd/saw/POWER ON")

	mustRun(t, "signalbox", append(period, "off_at="+time.Now().In(place).Add(2*time.Second).Format(time.TimeOnly))...)
	gets("cmnd/saw/POWER OFF, cmnd/saw/POWER ON, cmnd/saw/POWER OFF")
}
