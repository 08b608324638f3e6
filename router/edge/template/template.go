package template

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/internal/settings"
)

// Stdout as Spec.To prints the text to Config.Stdout.
const Stdout = "-"

// NewFile in a check command stands for the path of the new file.
const NewFile = "{}"

// DefaultTimeout is the default of Spec.Timeout.
const DefaultTimeout = 30 * time.Second

// Spec describes one file. Commands are run by /bin/sh.
type Spec struct {
	From    string        // path of the template, as for proxyconfig.ReadTemplate; it is read again when it changes
	To      string        // path of the file, or Stdout
	Check   string        // fails if the new file is bad; without NewFile it runs with the file in its place; empty for none
	Reload  string        // tells the proxy; empty for none
	Timeout time.Duration // of each command; zero means DefaultTimeout
	// MinInterval is the least time between two reloads, or between two writes if there is no
	// reload. Zero means no limit. The longest one of a proxy's files counts.
	MinInterval time.Duration

	// scratch is the directory for the edge's own files; empty means beside To. Traefik parses all its
	// files again at each event in their directory.
	scratch string
	unit    string // Config.Unit
}

// Config configures a Renderer.
type Config struct {
	Templates []Spec
	Apps      backend.Apps                 // what the function apps returns; the catalog must watch them
	Partial   bool                         // do not wait until every region is covered, and take rows from a node that has not caught up
	Booting   bool                         // the host has just booted, so the proxy may not run yet
	Catalog   *catalog.Client              // run by the caller; nil if templates use only SQL
	Node      regionv1.RegionServiceClient // for the function sql; nil for none
	Stdout    io.Writer                    // nil refuses Stdout
	Logger    *slog.Logger                 // nil discards
	Metrics   prometheus.Registerer        // nil leaves metrics unregistered

	Routes    bool           // the catalog keeps routes
	Proxy     backend.Proxy  // for the functions about routes
	Gate      *settings.Gate // closes the new routes that lack settings; nil for none
	Unit      string         // the proxy's systemd unit, whose environment the checks get; empty for none
	DNS       string         // IP:port of the edge's DNS server; empty for none
	DNSDomain string         // empty means firebreak.internal

	Data           string // the edge's data directory; empty for none
	ChallengeRelay string // host:port to which Caddy passes unknown ACME challenges; empty for none
	CountKey       string // the secret in the lines that the proxy logs to the edge; empty if the edge counts no requests

	Reloaded chan<- struct{} // of size 1; gets a value when the proxy has taken a new file; may be nil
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
			errs = append(errs, errors.New("a template needs both a source file (from) and an output file (to)"))
		case t.To == Stdout && (c.Stdout == nil || t.Check+t.Reload != ""):
			errs = append(errs, fmt.Errorf("template %s: want a file to write, not %q", t.From, Stdout))
		case t.To != Stdout && isDirectory(t.To):
			errs = append(errs, fmt.Errorf("template %s: %s is a directory: name a file in it, such as %s", t.From, t.To,
				filepath.Join(t.To, strings.TrimSuffix(filepath.Base(t.From), ".tmpl"))))
		case from == to:
			errs = append(errs, fmt.Errorf("template %s would overwrite itself", t.From))
		case written[to] && t.To != Stdout:
			errs = append(errs, fmt.Errorf("two templates write %s", t.To))
		}
		written[to] = true
	}
	return errors.Join(errs...)
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return strings.HasSuffix(path, "/") || err == nil && info.IsDir()
}

// Renderer keeps the files of some templates up to date. Call Run or Once, one time; the
// other methods are safe for concurrent use.
type Renderer struct {
	catalog *catalog.Client // nil for none
	jobs    []*job
	targets []*target // of all jobs

	proxyKind string
}

// New returns a Renderer. It reads no template yet.
func New(cfg Config) (*Renderer, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	r, m := &Renderer{catalog: cfg.Catalog, proxyKind: cfg.Proxy.Kind}, newMetrics(cfg.Metrics)
	for _, files := range byProxy(cfg.Templates) {
		j := newJob(cfg, files, m)
		r.jobs, r.targets = append(r.jobs, j), append(r.targets, j.targets...)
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
// proxy's templates; if they do not come, its error wraps a *backend.WaitError or a *RowsError.
func (r *Renderer) Once(ctx context.Context, wait time.Duration) error {
	var errs []error
	for _, j := range r.jobs {
		errs = append(errs, j.once(ctx, wait))
	}
	return errors.Join(errs...)
}

// Alarms returns the templates that need a person, each with the reason.
func (r *Renderer) Alarms() (out alarm.Findings) {
	for _, t := range r.targets {
		if a := t.finding.Load(); a != nil {
			out = append(out, *a)
		}
	}
	return append(out, r.unmatchedAlarm()...)
}

// Ready returns an error until every file has been up to date once.
func (r *Renderer) Ready() error {
	for _, t := range r.targets {
		if !t.wasCurrent.Load() {
			return fmt.Errorf("%s is not up to date yet", t.To)
		}
	}
	return nil
}
