package join

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/workersource"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// SourceResult describes a source of the worker daemon.
type SourceResult struct {
	Name    string `json:"name"`
	Answers bool   `json:"answers"` // if not, a warning has the reason
}

// workerDraft is the worker daemon before its files are written.
type workerDraft struct {
	node    *config.Region
	file    *config.Worker
	text    []byte
	secrets map[string][]byte
	copied  []string
	sources []worker.Source
}

// CheckWorker returns the error that StartWorker would give for its sources, for a host that is about to
// join as a region node. It changes nothing.
func CheckWorker(ctx context.Context, cfg Config) error {
	node, err := cfg.Layout.Load(config.RoleRegion)
	if err != nil {
		return err
	}
	if node == nil {
		address, err := cfg.Layout.FindAddress(ctx, cfg.Address, cfg.Token.Globals)
		if err != nil {
			return err
		}
		node = cfg.Layout.LocalKeys(address)
	}
	_, err = cfg.draftWorker(ctx, node.(*config.Region))
	return err
}

func (cfg Config) draftWorker(ctx context.Context, node *config.Region) (d workerDraft, err error) {
	l := cfg.Layout
	if _, err := l.WorkerAccount(); err != nil {
		return d, err
	}
	old, err := l.LoadWorker()
	if err != nil {
		return d, err
	}
	if old == nil && node.Socket == "" {
		return d, exit.Usagef("the worker daemon needs the node's socket: set the key 'socket' in %s, and restart the node",
			l.ConfigFile(config.RoleRegion))
	}
	c, err := cfg.Sources.changesTo(ctx, l, *cmp.Or(old, &config.Worker{}))
	if err != nil {
		return d, err
	}
	d = workerDraft{node: node, secrets: c.secrets, copied: c.copied}
	if d.text, d.file, err = l.DraftWorker(node, c.settings); err != nil {
		return d, err
	}
	if d.sources, err = workersource.Open(d.file); err != nil {
		return d, exit.With(exit.Usage, err)
	}
	if old == nil {
		err = installation.CheckPorts(d.file)
	}
	return d, err
}

// StartWorker turns on the sources of cfg, restarts the worker daemon, and waits until it has asked each
// source. A source that does not answer is a warning. Without units, StartWorker asks them itself.
func StartWorker(ctx context.Context, cfg Config) (Result, error) {
	l := cfg.Layout
	d, changed, err := cfg.writeWorker(ctx)
	if err != nil {
		return Result{}, err
	}
	if err := cfg.adoptWorker(ctx); err != nil {
		return Result{}, err
	}
	for _, text := range d.copied {
		cfg.Note(text)
	}
	r := Result{
		Role: config.RoleWorker, Fleet: d.node.Fleet, Region: d.node.Region, Name: d.node.Node,
		Config: l.ConfigFile(config.RoleWorker), Changed: changed,
	}
	w := WaitConfig{Layout: l, Role: config.RoleWorker, File: d.file, Note: cfg.Note}
	if l.Units && (cfg.Sources.Any() || !w.workerRuns(ctx)) {
		if err := l.RestartWorker(ctx, d.file); err != nil {
			return r, cfg.disableEndedWorker(ctx, err)
		}
	}
	runs := w.workerRuns(ctx)
	r.Ready = l.Units || runs && !changed
	if !r.Ready || d.file.Admin == "" || cfg.nodeWaits {
		r.Warnings = workersource.Ask(ctx, d.sources)
	} else if r.Warnings, err = w.awaitWorker(ctx); err != nil {
		return r, fmt.Errorf("the worker daemon is not ready: %w\nTo check again, run: %s",
			cfg.disableEndedWorker(ctx, err), fleet.Command(l.Words("join")...))
	}
	if !r.Ready {
		r.Warnings = append(r.Warnings, l.WorkerCommandWarnings(d.file)...)
		if r.Run = l.WorkerCommand(d.file); runs {
			r.Warnings = append(r.Warnings, "the process still runs with its old configuration: stop it first")
		}
	}
	r.Ready = r.Ready && !cfg.nodeWaits
	cfg.describeSources(&r, d.file.Sources())
	return r, nil
}

// disableEndedWorker disables the unit if systemd has given it up, and adds that to cause. After a
// reboot, the role could start before the worker's other daemon, and lock that out.
func (cfg Config) disableEndedWorker(ctx context.Context, cause error) error {
	if !cfg.Layout.Units || installation.UnitRuns(ctx, config.RoleWorker) || ctx.Err() != nil {
		return cause
	}
	if err := installation.Systemctl(ctx, config.RoleWorker, "disable"); err != nil {
		return errors.Join(cause, err)
	}
	return fmt.Errorf("%w\nThe worker daemon's systemd unit is disabled until you run 'firebreak join' again. To remove the worker daemon, run: %s",
		cause, fleet.Command(append(cfg.Layout.Words("leave"), "--role", "worker")...))
}

func (cfg Config) writeWorker(ctx context.Context) (d workerDraft, changed bool, _ error) {
	l := cfg.Layout
	node, err := l.Load(config.RoleRegion)
	if err != nil {
		return d, false, err
	} else if node == nil {
		return d, false, fmt.Errorf("this host has no region node, which the worker daemon needs; %w", ErrNoToken)
	}
	if err := roleIn(l, config.RoleRegion, node).Check(ctx, ""); err != nil {
		return d, false, err
	}
	unlock, err := l.Lock(ctx)
	if err != nil {
		return d, false, err
	}
	defer unlock()
	if d, err = cfg.draftWorker(ctx, node.(*config.Region)); err != nil || !cfg.Sources.Any() {
		return d, false, err
	}
	old, _ := configfile.ReadText(l.ConfigFile(config.RoleWorker)) // empty if there is none
	return d, !bytes.Equal(old, d.text), l.WriteWorker(d.text, d.file, d.secrets)
}

// remedies say how join gets other settings for a source.
var remedies = map[string]string{
	"files":  "for another directory, run: %s=DIR",
	"docker": "for another socket, run: %s=unix://PATH",
	"consul": "to change the address, or to copy $CONSUL_HTTP_TOKEN and $CONSUL_CACERT, run: %s=URL",
	"nomad":  "to change the address, or to copy $NOMAD_TOKEN and $NOMAD_CACERT, run: %s=URL",
}

// describeSources fills r.Sources from the warnings, and adds the remedy to these.
func (cfg Config) describeSources(r *Result, names []string) {
	r.Warnings = append([]string{}, r.Warnings...)
	for _, name := range names {
		i := slices.IndexFunc(r.Warnings, func(line string) bool { return workersource.Fails(line, name) })
		if r.Sources = append(r.Sources, SourceResult{Name: name, Answers: i < 0}); i >= 0 && remedies[name] != "" {
			command := fleet.Command(append(cfg.Layout.Words("join"), "--"+name)...)
			r.Warnings[i] += ". The worker daemon keeps trying; " + fmt.Sprintf(remedies[name], command)
		}
	}
}

// workerRuns reports whether the worker daemon runs. Without units, only its admin port tells.
func (w WaitConfig) workerRuns(ctx context.Context) bool {
	if w.Layout.Units {
		return installation.UnitRuns(ctx, config.RoleWorker)
	}
	_, _, err := w.readyz(ctx)
	return w.File.Shared().Admin != "" && err == nil
}

// awaitWorker waits until the role is ready, and returns the problems that it reports.
func (w WaitConfig) awaitWorker(ctx context.Context) ([]string, error) {
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	ended := false
	problems, err := w.repeat(ctx, func(ctx context.Context) ([]string, error) {
		ready, text, err := w.readyz(ctx)
		switch {
		case err != nil:
			if ended = !w.workerRuns(ctx) && ctx.Err() == nil; ended {
				giveUp()
			}
			return nil, w.silent(ctx, err)
		case !ready:
			return nil, errors.New(text)
		}
		return strings.Split(text, "\n")[1:], nil // the first line is "ready"
	})
	if ended {
		return nil, fmt.Errorf("its process exited, perhaps because another daemon already runs on this worker: for the cause, see %s",
			w.Layout.LogOf(w.Role))
	}
	return problems, err
}
