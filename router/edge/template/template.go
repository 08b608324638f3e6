// Package template keeps configuration files of proxies up to date. It renders templates of
// text/template with the apps of a catalog and the rows of a region node, checks the new
// file with the proxy's own command, and tells the proxy to reload.
//
// It guarantees:
//
//   - Changes that come together cause one reload: a template is rendered after 200 ms without
//     a change that concerns it, and 2 s after the first one at most. The same text causes no
//     write and no reload.
//   - The first file is written only from answers that have covered every region, or that
//     come from the last-good file.
//   - After any failure the old file stays or comes back, and the attempt is repeated.
//   - Text from the fleet never becomes syntax: see Text.
//   - A template that fails delays no other, except those with the same check command.
package template

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// Stdout as Spec.To prints the text to Config.Stdout.
const Stdout = "-"

// NewFile in a check command stands for the path of the new file.
const NewFile = "{}"

// DefaultTimeout is the default of Spec.Timeout.
const DefaultTimeout = 30 * time.Second

// Spec describes one file. Commands are run by /bin/sh.
type Spec struct {
	From    string        // path of the template; it is read again when it changes
	To      string        // path of the file, or Stdout
	Check   string        // fails if the new file is bad; without NewFile it runs with the file in its place; empty for none
	Reload  string        // tells the proxy; empty for none
	Timeout time.Duration // of each command; zero means DefaultTimeout
}

// Config configures a Renderer.
type Config struct {
	Templates []Spec
	Apps      backend.Apps                 // what the function apps returns; the catalog must watch them
	Partial   bool                         // do not wait until every region is covered, and take rows from a node that has not caught up
	Catalog   *catalog.Client              // run by the caller; nil if templates use only SQL
	Node      regionv1.RegionServiceClient // for the function sql; nil for none
	Stdout    io.Writer                    // nil refuses Stdout
	Logger    *slog.Logger                 // nil discards
	Metrics   prometheus.Registerer        // nil leaves metrics unregistered
}

// Validate reports every problem of the paths in Templates.
func (c Config) Validate() error {
	var errs []error
	written := map[string]bool{}
	for _, t := range c.Templates {
		to, _ := filepath.Abs(t.To) // fails only without a working directory
		from, _ := filepath.Abs(t.From)
		switch {
		case t.From == "" || t.To == "":
			errs = append(errs, errors.New("a template needs the file that it comes from, and the one that it goes to"))
		case t.To == Stdout && (c.Stdout == nil || t.Check+t.Reload != ""):
			errs = append(errs, fmt.Errorf("template %s: want a file to write, not %q", t.From, Stdout))
		case from == to:
			errs = append(errs, fmt.Errorf("template %s would overwrite itself", t.From))
		case written[to] && t.To != Stdout:
			errs = append(errs, fmt.Errorf("two templates write %s", t.To))
		}
		written[to] = true
	}
	return errors.Join(errs...)
}

// Renderer keeps the files of some templates up to date. Call Run or Once, one time; the
// other methods are safe for concurrent use.
type Renderer struct {
	catalog *catalog.Client // nil for none
	jobs    []*job
}

// New returns a Renderer. It reads no template yet.
func New(cfg Config) (*Renderer, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	r, m, turns := &Renderer{catalog: cfg.Catalog}, newMetrics(cfg.Metrics), map[string]chan struct{}{}
	for _, spec := range cfg.Templates {
		spec.Timeout = cmp.Or(spec.Timeout, DefaultTimeout)
		if turns[spec.Check] == nil || spec.Check == "" {
			turns[spec.Check] = make(chan struct{}, 1)
		}
		r.jobs = append(r.jobs, newJob(cfg, &file{Spec: spec, turn: turns[spec.Check]}, m))
	}
	return r, nil
}

// Run keeps the files up to date until ctx ends. It returns nil then.
func (r *Renderer) Run(ctx context.Context) error {
	var jobs sync.WaitGroup
	for _, j := range r.jobs {
		jobs.Go(func() { j.run(ctx) })
	}
	jobs.Wait()
	return nil
}

// Once brings each file up to date one time. It waits at most so long for the answers of each
// template; if they do not come, its error wraps a *backend.WaitError or a *RowsError.
func (r *Renderer) Once(ctx context.Context, wait time.Duration) error {
	var errs []error
	for _, j := range r.jobs {
		if err := j.once(ctx, wait); err != nil {
			errs = append(errs, j.explain(err))
		}
	}
	return errors.Join(errs...)
}

// Alarms returns the templates that need a person, each with the reason.
func (r *Renderer) Alarms() (out []string) {
	for _, j := range r.jobs {
		if text := j.alarm.Load(); text != nil {
			out = append(out, *text)
		}
	}
	return out
}

// Ready returns an error until every file has been up to date once.
func (r *Renderer) Ready() error {
	for _, j := range r.jobs {
		if !j.wasCurrent.Load() {
			return fmt.Errorf("%s is not up to date yet", j.file.To)
		}
	}
	return nil
}
