package catalog

import (
	"context"
	"fmt"
	"time"

	"signalbox/core/auth"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
	"signalbox/internal/logging"
	"signalbox/internal/routine"
)

const (
	// levelCheckInterval is how often RunUpgrades looks whether the feature level has risen.
	levelCheckInterval = time.Second
	// A round of upgrades is repeated after upgradePause times its duration, within the two bounds. An upgrade that is
	// refused can succeed later, for example once a long window has closed.
	upgradePause    = 9
	minUpgradePause = time.Minute
	maxUpgradePause = time.Hour
)

// RunUpgrades upgrades the outdated tables until ctx ends. One node of a cluster should run it.
func (c *Catalog) RunUpgrades(ctx context.Context) {
	for wait := levelCheckInterval; routine.Pause(ctx, wait); {
		if feature.At(c.Level()).Has(feature.TableUpgrades) {
			began := time.Now()
			c.UpgradeTables(ctx)
			wait = min(max(upgradePause*time.Since(began), minUpgradePause), maxUpgradePause)
		}
	}
}

// UpgradeTables is one round of RunUpgrades. It upgrades one table at a time, inputs before their readers, and only in
// ways that lose nothing.
func (c *Catalog) UpgradeTables(ctx context.Context) {
	ctx = auth.With(ctx, auth.Caller{Name: ddl.SystemSet, Role: auth.Admin})
	log := logging.OrDiscard(c.Log)

	for _, t := range c.State.Tables() {
		if t.Advice == "" || t.Suspended != "" {
			continue
		}

		answer, err := c.Apply(ctx, Request{Upgrade: []string{t.Name}, automatic: true})
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			if former, _ := c.upgradeFailures.Swap(t.Name, err.Error()); former != err.Error() {
				log.Warn(fmt.Sprintf("%s is outdated: %v", t.Name, err), "table", t.Name)
			}
			continue
		}

		c.upgradeFailures.Delete(t.Name)
		for _, s := range answer.Steps {
			if s.Effect != ddl.Unchanged {
				log.Info(fmt.Sprintf("%s is upgraded, and %s: %s", s.Name, s.Effect, s.Reason), "table", s.Name)
			}
		}
	}
}

// UpgradeConditions reports the outdated tables, with the reason if their upgrade has failed on this node.
func (c *Catalog) UpgradeConditions() (list []condition.Condition) {
	for _, t := range c.State.Tables() {
		if t.Advice == "" {
			continue
		}

		text := t.Advice
		if why, failed := c.upgradeFailures.Load(t.Name); failed {
			text += fmt.Sprintf(". So far %s", why)
		}
		list = append(list, condition.New(condition.TableOutdated, "table "+t.Name, "%s: %s", t.Name, text))
	}
	return list
}
