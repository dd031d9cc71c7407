package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/internal/errcode"
)

const (
	maxConcurrentReads = 8         // how many backups are read concurrently, to hide the latency of a remote storage
	clockSkew          = time.Hour // a backup that is dated further in the future was made while a clock was ahead
)

// Look reads backup.json of each backup into its entry, and sorts the entries. The backups of one cluster and of the
// clusters that were restored from it stand together, with the newest first. The log index decides which is newer,
// because a clock may have been wrong. A backup that cannot be read has no About.Index, and comes last in its group.
func Look(ctx context.Context, in Place, all []Entry) error {
	errs := make([]error, len(all))
	wg := sync.WaitGroup{}
	slots := make(chan struct{}, maxConcurrentReads)
	for i := range all {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			all[i].About, errs[i] = readAbout(ctx, in, all[i].Name)
		})
	}
	wg.Wait()

	// Map each restored cluster to the cluster from whose backup it was restored.
	restoredFrom := map[string]string{}
	for i := range all {
		e := &all[i]
		e.Cluster = cmp.Or(e.About.Cluster, e.Cluster)
		if e.About.Was != e.Cluster {
			restoredFrom[e.Cluster] = cmp.Or(e.About.Was, restoredFrom[e.Cluster])
		}
	}

	// A restored cluster has a new ID. Follow the restores back to the original cluster. The loop is bounded in case of
	// a cycle.
	for i := range all {
		e := &all[i]
		e.First = e.Cluster
		for range len(restoredFrom) {
			e.First = cmp.Or(restoredFrom[e.First], e.First)
		}
	}
	sortEntries(all)

	// A restored cluster may run beside its original, as in a test. That shows when a backup of the original sorts
	// before one of the restored cluster. All clusters of that group then count as separate ones.
	for i, e := range all {
		beside := func(above Entry) bool {
			return above.First == e.First && e.About.Index > 0 && descendsFrom(restoredFrom, e.Cluster, above.Cluster)
		}
		if slices.ContainsFunc(all[:i], beside) {
			for j := range all {
				if all[j].First == e.First {
					all[j].apart = true
				}
			}
		}
	}

	for i := range all {
		if all[i].apart {
			all[i].First = all[i].Cluster
		}
	}
	sortEntries(all)
	return errors.Join(errs...)
}

// sortEntries sorts backups by Entry.First, and then from the newest to the oldest.
func sortEntries(all []Entry) {
	slices.SortStableFunc(all, func(a, b Entry) int {
		return cmp.Or(strings.Compare(a.First, b.First), cmp.Compare(b.About.Index, a.About.Index), b.Time.Compare(a.Time))
	})
}

// descendsFrom reports whether cluster was restored from the cluster from, directly or through other restores.
func descendsFrom(restoredFrom map[string]string, cluster, from string) bool {
	for range len(restoredFrom) {
		cluster = restoredFrom[cluster]
		if cluster == from {
			return true
		}
	}
	return false
}

// readAbout reads only backup.json of a backup. It returns the zero About if the backup is damaged, foreign or too new,
// and fails only for an error of the place.
func readAbout(ctx context.Context, in Place, name string) (About, error) {
	about, err := verify(ctx, in, name, readAboutOnly)
	if errors.Is(err, ErrForeign) || errors.Is(err, errDamaged) || errors.Is(err, errNewer) {
		return About{}, nil
	}
	return about, err
}

// Whose describes the cluster of a backup in terms that people recognize: its node or folder, and some of its agents.
func (e Entry) Whose() string {
	a := e.About
	if a.Index == 0 {
		return "can't be read"
	}

	out := a.Node
	if a.Host != "" {
		out = fmt.Sprintf("%s on %s", a.Folder, a.Host)
	}
	if len(a.Agents) > 0 {
		out += ", agents " + strings.Join(a.Agents, " ")
	}
	if e.Time.After(time.Now().Add(clockSkew)) {
		out += " (the clock was ahead)"
	}
	return out
}

// newest returns the newest of the backups that Look has sorted. It fails, so that the operator chooses, if the backups
// belong to several clusters or if a newer one cannot be read.
func newest(in Place, all []Entry) (name string, err error) {
	clusters := 0
	list := strings.Builder{}
	for i, e := range all {
		if i == 0 || e.First != all[i-1].First {
			clusters++
			fmt.Fprintf(&list, "\n  %s  %s  %s", e.Time.Format(time.RFC3339), e.Name, e.Whose())
		}
	}

	example := strings.TrimSuffix(in.String(), "/") + "/" + all[0].Name
	if clusters > 1 {
		return "", errcode.Errorf(errcode.Invalid,
			"in %s are backups of %d clusters: name the one to take, such as %s. The newest of each:%s",
			in, clusters, example, list.String())
	}

	for _, e := range all {
		if e.About.Index == 0 && e.Time.After(all[0].Time) {
			return "", errcode.Errorf(errcode.Invalid,
				"in %s the newest backup, %s, can't be read: name the one to take, such as %s", in, e.Name, example)
		}
	}
	return all[0].Name, nil
}
