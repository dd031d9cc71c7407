package up

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/cmd/signalbox/folder"
	"signalbox/core/auth"
	"signalbox/core/catalog"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/routine"
	"signalbox/internal/wording"
)

// This file applies the folder's files to the node, at the start and after each edit. An edit is detected by a stamp,
// which is the size and modification time of each file.
//
// The agent holds back its readings until releaseReadings is called, because the node would reject the readings of a
// stream that is not declared yet. An orphan is a declaration that is running although no file defines it.

// theFiles is the subject of notices about applying the folder.
const theFiles = "the files"

const (
	pollEvery    = 500 * time.Millisecond // interval for polling the files and the agent
	startEvery   = 100 * time.Millisecond // interval for retrying apply while the node starts
	againEvery   = 10 * time.Second       // interval for retrying apply while something is wrong with the files
	startTimeout = 20 * time.Second       // how long the node may take to start before a notice gives the reason
	maxPollWait  = 3 * time.Second        // how long a backfill may wait for a source's first poll; no edit is noticed meanwhile
)

// edits detects changes of files from their stamps. It reports a change only once two polls in a row have the same
// stamp, because an editor may still be writing. seen is the stamp of the last poll, and done the stamp that was last
// acted on.
type edits struct{ seen, done string }

// changed takes the current stamp, and reports each settled change once.
func (e *edits) changed(now string) bool {
	stays := now == e.seen
	e.seen = now
	if !stays || now == e.done {
		return false
	}
	e.done = now
	return true
}

// followFiles applies the folder at the start and after each edit. While something is wrong it keeps retrying, because
// the fix may come from elsewhere: a signalbox apply, or a node that becomes reachable again.
func (r *run) followFiles(ctx context.Context) {
	ctx = auth.With(ctx, auth.Caller{Name: "signalbox up", Role: auth.Local.Role})
	files, err := r.Files()
	core := stamp(folder.Settings(coreFile))
	file := edits{done: stamp(paths(files)...)}
	begun := time.Now()
	tried := time.Time{}
	first := sync.OnceFunc(func() { close(r.tried) })

	for ; ; files, err = r.Files() {
		edited := file.changed(stamp(paths(files)...))
		if edited || tried.IsZero() || (r.notices.has(theFiles) && time.Since(tried) > againEvery) {
			tried = time.Now()
			switch {
			case err != nil:
			case len(files) == 0:
				err = r.withoutFiles()
			default:
				err = r.apply(ctx, files)
			}
			for errcode.Of(err) == errcode.Unavailable && time.Since(begun) < startTimeout && routine.Pause(ctx, startEvery) {
				err = r.apply(ctx, files)
			}

			r.notices.set(theFiles, message(err))
			first()
		}

		// Even if no file could be applied, the streams of an earlier run can take the readings.
		if !r.asked && r.hasStreams() {
			r.releaseReadings()
		}
		if stamp(folder.Settings(coreFile)) != core {
			r.notices.set(coreFile, coreFile+" has changed. Restart signalbox up to apply it")
		}

		if !routine.Pause(ctx, pollEvery) {
			return
		}
	}
}

// withoutFiles returns the advice for a folder that has nothing to apply. If edge.yaml is missing too, the agent's
// notice covers it.
func (r *run) withoutFiles() error {
	if !exists(edgeFile) {
		return nil
	}
	return advice("The folder has no .sql file, so readings are not processed. Add one with a CREATE STREAM " +
		"statement (see docs/cookbook.md), or generate a project with " + r.Program + " discover")
}

// advice is an error whose text is whole sentences for the user.
type advice string

func (a advice) Error() string { return string(a) }

func message(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func paths(files []catalog.File) (out []string) {
	for _, f := range files {
		out = append(out, f.Path)
	}
	return out
}

// stamp returns the sizes and modification times of files as a string, which changes when a file does.
func stamp(paths ...string) string {
	var b strings.Builder
	for _, p := range paths {
		if info, err := os.Stat(p); err == nil {
			fmt.Fprintln(&b, p, info.Size(), info.ModTime().UnixNano())
		}
	}
	return b.String()
}

// apply applies the files to the cluster, and returns what the user needs to fix. A file with an error is left out, so
// that the others take effect. A change that would lose data is refused: that is for signalbox apply, which asks first.
func (r *run) apply(ctx context.Context, files []catalog.File) (failure error) {
	if !r.asked {
		// An empty dry run fails until the node has read its log.
		if _, err := r.node.Apply(ctx, catalog.Request{DryRun: true}); err != nil {
			return err
		}
		r.asked = true
		if r.hasStreams() {
			// This is not the first start, so the existing pipeline keeps running, whatever is wrong with the files.
			defer r.releaseReadings()
		}
	}

	// whole is the files without errors. good is narrowed further below, to those that were edited.
	good, plan, mistake := r.plan(ctx, files)
	whole := good
	if mistake == nil && len(good) == len(files) {
		// Only a plan of all files shows the orphans. They are reported at the end, once the applied files are
		// recorded.
		defer func(others []string) { failure = cmp.Or(failure, r.reportOrphans(files, others)) }(plan.Others)
	}

	if r.applied.known {
		var err error
		if good, plan, err = r.onlyEdits(ctx, good, plan); err != nil {
			mistake = errors.Join(mistake, err)
		}
	}
	if len(good) == 0 {
		if len(whole) == len(files) {
			r.releaseReadings()
		}
		return mistake
	}

	if lost := losses(plan.Steps); lost != "" {
		r.show(plan.Steps)
		return errors.Join(mistake, advice(fmt.Sprintf("Your edits are not applied, because they would lose data: "+
			"%s. The previous version keeps running. To review the loss and apply all edits anyway, run: %s apply %s",
			lost, r.Program, r.Folder)))
	}

	r.previewAlerts(ctx, good, plan.Steps)
	done, err := r.node.Apply(ctx, catalog.Request{Files: good, Base: plan.Version, MaxPollWait: maxPollWait})
	if errors.Is(err, ddl.ErrOutdated) { // someone else applied a change at the same moment
		return r.apply(ctx, files)
	}
	if err != nil {
		return err
	}

	if err := r.applied.note(good); err != nil {
		return err
	}
	if done.Index > 0 || r.shown == "" {
		r.show(done.Steps)
	}

	// A .sql file that was left out may declare a stream, so the readings wait for it.
	isLeftOutSQL := func(f catalog.File) bool {
		return isSQL(f) && !slices.ContainsFunc(whole, func(g catalog.File) bool { return g.Path == f.Path })
	}
	if !slices.ContainsFunc(files, isLeftOutSQL) {
		r.releaseReadings()
	}
	return mistake
}

// reportOrphans reports the declarations in names, which are running although no file defines them. If a file was
// deleted, it returns the report as advice, because that file's alerts still notify people. Otherwise it prints the
// report once.
func (r *run) reportOrphans(files []catalog.File, names []string) error {
	before := r.orphans
	r.orphans = wording.Few(names, 5)

	if deleted := r.applied.deleted(files); len(deleted) > 0 && len(names) > 0 {
		return advice(fmt.Sprintf("%s was deleted, but the tables and rules that it defined keep running: "+
			"%s.\nRestore the file, or remove them with: %s apply --prune %s", wording.Few(deleted, 5), r.orphans, r.Program,
			r.Folder))
	}
	if r.orphans != before && len(names) > 0 {
		fmt.Fprintf(r.Out, "`%s` is still running, but no file in the folder defines it. To remove it, type: "+
			"%s apply --prune %s\n", r.orphans, r.Program, r.Folder)
	}

	return r.applied.keepOnly(files)
}

// previewPeriod is the period of history on which a changed alert rule is tested. previewTimeout limits how long that
// may delay the change.
const (
	previewPeriod  = "7 days"
	previewTimeout = 20 * time.Second
)

// previewAlerts prints how often changed alert rules would have fired recently. A threshold that is slightly too low
// would otherwise call someone every night.
func (r *run) previewAlerts(ctx context.Context, files []catalog.File, steps []ddl.Step) {
	if !slices.ContainsFunc(steps, func(s ddl.Step) bool { return s.Kind == ddl.KindAlert && s.Effect == ddl.Changed }) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()
	a, err := r.node.Apply(ctx, catalog.Request{Files: files, Preview: previewPeriod})
	if err != nil || a.Preview == nil || a.Preview.Readings == 0 {
		return
	}

	for _, x := range a.Preview.Alerts {
		text.Fprintf(r.Out, "alert `%s`: your edit was tested on the stored readings since %s. The new rule would "+
			"have fired %d times, the old one %d times\n", x.Alert, a.Preview.From, x.Is, x.Was)
	}
}

// onlyEdits returns the files that were edited since they were last applied, and the plan for just those. all is the
// plan for all files.
//
// If an unedited file differs from what is running, someone has applied another version from elsewhere. That version
// stays, and differs reports it.
func (r *run) onlyEdits(
	ctx context.Context, files []catalog.File, all catalog.Answer,
) (edited []catalog.File, plan catalog.Answer, differs error) {
	edited = r.applied.edited(files)
	if len(edited) > 0 {
		var err error
		if plan, err = r.node.Apply(ctx, catalog.Request{Files: edited, DryRun: true}); err != nil {
			return files, all, nil // the edited files are only valid together with the others
		}
	}

	var names []string
	for _, s := range all.Steps {
		isSame := func(e ddl.Step) bool { return e.Kind == s.Kind && e.Name == s.Name }
		if s.Effect != ddl.Unchanged && !slices.ContainsFunc(plan.Steps, isSame) {
			names = append(names, s.Name)
		}
	}
	if len(names) > 0 {
		differs = advice(fmt.Sprintf("The running version of %s differs from this folder's, because somebody applied "+
			"another one. It keeps running. To replace it with the folder's version, type: %s apply %s",
			wording.Few(names, 5), r.Program, r.Folder))
	}
	return edited, plan, differs
}

// show prints a plan, unless it is the one that was printed last.
func (r *run) show(steps []ddl.Step) {
	var b strings.Builder
	r.Show(&b, steps)
	if b.String() != r.shown {
		r.shown = b.String()
		fmt.Fprint(r.Out, r.shown)
	}
}

func isSQL(f catalog.File) bool { return strings.HasSuffix(strings.ToLower(f.Path), ".sql") }

// releaseReadings lets the agent send its readings. Until the streams are declared, the cluster would reject them.
func (r *run) releaseReadings() { r.release.Do(func() { close(r.hold) }) }

// plan finds the files that can be applied together, by dropping those that cause errors until a dry run succeeds.
// mistake has the first error, and names the dropped files if others remain.
func (r *run) plan(ctx context.Context, files []catalog.File) (good []catalog.File, plan catalog.Answer, mistake error) {
	for good = files; len(good) > 0; {
		plan, err := r.node.Apply(ctx, catalog.Request{Files: good, DryRun: true})
		if err == nil {
			return good, plan, errors.Join(mistake, leftOutAdvice(files, good))
		}

		rest := slices.DeleteFunc(slices.Clone(good), func(f catalog.File) bool { return f.Caused(err) })
		if len(rest) == len(good) { // no file is to blame, so dropping files does not help
			rest = nil
		}
		if mistake == nil {
			mistake = r.first(err)
		}
		good = rest
	}
	return nil, plan, mistake
}

// leftOutAdvice returns advice that names the files that are left out, or nil if there are none. One invalid rule keeps
// all new rules of its file from running.
func leftOutAdvice(all, good []catalog.File) error {
	names := slices.DeleteFunc(paths(all), func(path string) bool { return slices.Contains(paths(good), path) })
	if len(names) == 0 {
		return nil
	}
	return advice("Until this is fixed, nothing that is new or changed in " + wording.Few(names, 5) + " takes effect, including valid edits")
}

// first reduces a list of errors to the first one and a count, because the others often follow from it.
func (r *run) first(err error) error {
	if list, ok := err.(interface{ Unwrap() []error }); ok && len(list.Unwrap()) > 1 {
		return advice(fmt.Sprintf("%v\n(%d more; to list all errors, type: %s check %s)", list.Unwrap()[0],
			len(list.Unwrap())-1, r.Program, r.Folder))
	}
	return err
}

// losses describes the steps that lose data or state, or returns "" if there are none.
func losses(steps []ddl.Step) string {
	var out []string
	for _, s := range steps {
		if s.Lost != "" {
			out = append(out, s.Name+" loses "+s.Lost)
		} else if s.Loses() {
			out = append(out, s.Name+" "+string(s.Effect))
		}
	}
	return strings.Join(out, ", ")
}
