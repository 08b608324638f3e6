//go:build ignore

package region

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/plan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/beat"
)

const (
	schemaInterval      = time.Second      // between two checks of the schema files
	schemaRetryInterval = 10 * time.Second // between two attempts to load files that were refused for a temporary reason

	// A table that is no longer in the files is dropped only after the files have been
	// unchanged for dropAfter. Files that are being copied or fetched are missing or
	// incomplete for a while, and dropping a table deletes its rows.
	dropAfter = 5 * time.Second
)

// loadFunc loads all schema files into the database, or none. With `keep`, tables that
// were loaded before and are in no file stay, and loadFunc returns their names.
type loadFunc func(ctx context.Context, files []sqlfile.File, keep bool) (kept []string, err error)

// schemaFollower loads the schema files of a directory whenever they change.
type schemaFollower struct {
	// Set by newSchemaFollower, then constant.
	dir            string // empty means no directory
	load           loadFunc
	log            *slog.Logger
	reloadRequests chan chan<- reloadResult // requests for an immediate check; the result is sent to the channel

	// firstReload calls its argument once this node knows the schema of its region. It
	// is nil unless the node is new in its region; then the files were loaded at the
	// start.
	firstReload func(ctx context.Context, look func())

	last atomic.Pointer[schemaFiles] // nil before the first check; written by open and then by run
}

// schemaFiles is the result of the last check of the directory.
type schemaFiles struct {
	files      []sqlfile.File
	refusal    string    // why the files are not loaded; empty if they are
	remedy     string    // the end of the first line of refusal that says what to do; alarms leave it out
	mayPass    bool      // the refusal may end without a change of the files
	since      time.Time // when these files were first seen
	tried      time.Time // when they were last loaded or refused
	keptTables []string  // tables that are in no file and not dropped yet
}

// waitingForSchema is the reason why a node that is new in its region is not ready.
const waitingForSchema = "its schema files wait until it knows its region's schema"

// reloadResult is the result of a requested check of the files.
type reloadResult struct {
	loaded bool
	err    error
}

func newSchemaFollower(dir string, load loadFunc, log *slog.Logger) *schemaFollower {
	return &schemaFollower{dir: dir, load: load, log: log, reloadRequests: make(chan chan<- reloadResult)}
}

// open loads the files at the start. If they are refused, a node that has loaded files
// before starts with its current schema. Any other node fails to start, because every
// query would fail with "no such table".
func (f *schemaFollower) open(ctx context.Context, before bool) error {
	_, err := f.reload(ctx, false)
	if err != nil && before {
		f.log.Error("schema files are not loaded: the schema stays as it is", "err", err)
		return nil
	}
	return err
}

// reload reads the files and loads them if they have changed. It retries refused files
// if `asked` is set, or after schemaRetryInterval if the reason may pass. It drops
// tables that are in no file after dropAfter, or at once if `asked` is set.
func (f *schemaFollower) reload(ctx context.Context, asked bool) (loaded bool, err error) {
	files, err := sqlfile.ReadDir(f.dir)
	if err != nil {
		f.last.Store(&schemaFiles{refusal: err.Error(), mayPass: true})
		return false, fmt.Errorf("schema %s: %w", f.dir, err)
	}
	now, last := time.Now(), f.last.Load()
	next := &schemaFiles{files: files, since: now, tried: now}
	if last != nil && slices.Equal(last.files, files) {
		next.since = last.since
		drop := len(last.keptTables) > 0 && (asked || now.Sub(last.since) >= dropAfter)
		retry := last.refusal != "" && (asked || last.mayPass && now.Sub(last.tried) >= schemaRetryInterval)
		if !drop && !retry {
			return false, nil
		}
	}
	next.keptTables, err = f.load(ctx, files, !asked && now.Sub(next.since) < dropAfter)
	if len(next.keptTables) > 0 {
		f.log.Warn("tables are in no schema file any more, and will be dropped", "tables", next.keptTables, "in", dropAfter)
	}
	if err != nil {
		next.refusal, next.mayPass = err.Error(), !isPermanent(err)
		if rule, ok := errors.AsType[*schema.Refusal](err); ok {
			next.remedy = rule.Remedy
		}
		err = fmt.Errorf("schema %s: %w", f.dir, err)
	}
	f.last.Store(next)
	return err == nil, err
}

// isPermanent reports whether files that were refused with err stay refused until they
// change.
func isPermanent(err error) bool {
	var rule *schema.Refusal
	return errors.As(err, &rule) || errors.As(err, new(parseError))
}

// parseError wraps errors of files that cannot be parsed as a schema.
type parseError struct{ error }

func (e parseError) Unwrap() error { return e.error }

// run checks the files every schemaInterval and on request. Refused files leave the
// schema unchanged; status shows the reason.
func (f *schemaFollower) run(ctx context.Context) error {
	if f.firstReload != nil {
		f.firstReload(ctx, func() {
			if _, err := f.reload(ctx, false); err != nil && ctx.Err() == nil {
				f.log.Error("schema files are not loaded: the schema is that of the region", "err", err)
			}
		})
	}
	for {
		var looks <-chan time.Time // never fires without a directory
		if f.dir != "" {
			looks = beat.Next(schemaInterval)
		}
		var answer chan<- reloadResult
		select {
		case <-ctx.Done():
			return nil
		case answer = <-f.reloadRequests:
		case <-looks:
		}
		if f.dir == "" {
			answer <- reloadResult{}
			continue
		}
		before := f.refused()
		loaded, err := f.reload(ctx, answer != nil)
		switch {
		case answer != nil:
			answer <- reloadResult{loaded, err}
		case loaded:
			f.log.Info("schema files were loaded", "dir", f.dir)
		case err != nil && ctx.Err() == nil && f.refused() != before: // otherwise it was logged before
			f.log.Error("schema files are not loaded: the schema stays as it is", "err", err)
		}
	}
}

// reloadNow requests an immediate check of the files and returns its result.
func (f *schemaFollower) reloadNow(ctx context.Context) (loaded bool, err error) {
	if f.notReadYet() {
		return false, errors.New(waitingForSchema)
	}
	answer := make(chan reloadResult, 1) // capacity 1, so that run never blocks
	select {
	case f.reloadRequests <- answer:
	case <-ctx.Done():
		return false, ctx.Err()
	}
	select {
	case l := <-answer:
		return l.loaded, l.err
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

// notReadYet reports whether the files exist and were not checked yet. It is false for
// a nil follower.
func (f *schemaFollower) notReadYet() bool { return f != nil && f.dir != "" && f.last.Load() == nil }

// openSchema loads the schema files at the start. A node with seeds delays that. If it
// has loaded files before, it waits until it may write. If it is new in its region, or
// has lost its disk, it waits until it knows the schema of the region, so that it
// refuses the same changes as every running node. Files with invalid SQL fail at once.
func (n *Node) openSchema(ctx context.Context) error {
	if n.cfg.Schema == "" {
		return nil
	}
	before, err := n.db.HasLoadedSchema(ctx)
	if err != nil {
		return err
	}
	if len(n.cfg.Seeds) == 0 {
		return n.schemaFiles.open(ctx, before)
	}
	files, err := sqlfile.ReadDir(n.cfg.Schema)
	if err == nil {
		_, err = sqlfile.Parse(files)
	}
	if err != nil && !before {
		return fmt.Errorf("schema %s: %w", n.cfg.Schema, err)
	}
	know := n.waitJoined
	if before {
		know = n.db.Begun
	}
	n.schemaFiles.firstReload = func(ctx context.Context, look func()) {
		if know(ctx) == nil {
			look()
			n.fitness.coverageChanged.Fire()
		}
	}
	return nil
}

// waitJoined waits until this node has caught up with its region.
func (n *Node) waitJoined(ctx context.Context) error { return n.fitness.waitJoined(ctx) }

// refused returns why the files are not loaded; empty if they are.
func (f *schemaFollower) refused() string {
	if last := f.last.Load(); last != nil {
		return last.refusal
	}
	return ""
}

// alarms returns an alarm with the first reason why the files are not loaded.
func (f *schemaFollower) alarms() (out trouble.Alarms) {
	if first, _, _ := strings.Cut(f.refused(), "\n"); first != "" {
		out.Raise(trouble.SchemaNotLoaded, trouble.Args{"dir": f.dir, "detail": strings.TrimSuffix(first, ": "+f.last.Load().remedy)})
	}
	return out
}

// loadSchema is the loadFunc for the configured directory.
func (n *Node) loadSchema(ctx context.Context, files []sqlfile.File, keep bool) (kept []string, err error) {
	tables, err := sqlfile.Parse(files)
	if err != nil {
		return nil, parseError{err}
	}
	gone, err := n.db.LoadedBeside(ctx, files, tables)
	if err != nil {
		return nil, err
	}
	if keep {
		for _, t := range gone {
			kept, tables = append(kept, t.Name), append(tables, t)
		}
	}
	p, err := n.db.LoadSchema(ctx, ddl.Load{Tables: tables, Who: "files of " + string(n.cfg.Node), May: n.checkOneVersion})
	for _, note := range p.Notes {
		n.log.Warn("schema files were loaded, and may not do what is meant", "dir", n.cfg.Schema, "note", note)
	}
	return kept, err
}

// LookAtSchema checks the schema files at once instead of within a second, and reports
// whether it loaded them. It blocks until Run is called.
func (n *Node) LookAtSchema(ctx context.Context) (loaded bool, err error) {
	return n.schemaFiles.reloadNow(ctx)
}

// SchemaRefused returns why the configured schema files are not loaded; empty if they
// are.
func (n *Node) SchemaRefused() string { return n.schemaFiles.refused() }

// checkOneVersion refuses schema changes while nodes of another protocol version run,
// because those nodes would not receive them.
func (n *Node) checkOneVersion() error {
	if n.mesh == nil { // at the start of a node without seeds
		return nil
	}
	if others := n.mesh.OtherVersions(); len(others) > 0 {
		return fmt.Errorf("%w runs on %q: upgrade them first (docs/guides/upgrade.md)", ddl.ErrSchemaRests, others)
	}
	return nil
}

// apiSchema implements api.Schemas. If the node also loads schema files, it adds a note
// to each plan: the files do not contain the change.
type apiSchema struct {
	*sqlite.DB
	node *Node
}

func (s apiSchema) PlanSchema(ctx context.Context, l ddl.Load) (ddl.Plan, error) {
	p, err := s.DB.PlanSchema(ctx, l)
	return s.addNote(p), err
}

func (s apiSchema) LoadSchema(ctx context.Context, l ddl.Load) (ddl.Plan, error) {
	l.May = s.node.checkOneVersion
	p, err := s.DB.LoadSchema(ctx, l)
	return s.addNote(p), err
}

func (s apiSchema) addNote(p ddl.Plan) ddl.Plan {
	if dir := s.node.cfg.Schema; dir != "" && len(p.Steps) > 0 {
		p.Notes = append(p.Notes, plan.Note{Table: p.Steps[0].Table, Text: fmt.Sprintf("this node loads the files of %s by itself, at every start and when they change: change them too", dir)})
	}
	return p
}
