package join

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/proxywiring"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// ProxyResult describes the proxy that an edge was wired to. An empty listener is off.
type ProxyResult struct {
	Kind         string `json:"kind"`
	Unit         string `json:"unit"`
	HTTP         string `json:"http"`
	HTTPS        string `json:"https"`
	Health       string `json:"health"`
	Private      string `json:"private"`
	ACME         string `json:"acme"`
	Certificates string `json:"certificates"`
}

// joinWithProxy joins an edge, unless it has joined, and wires up its proxy.
func (cfg Config) joinWithProxy(ctx context.Context) (Result, error) {
	if role := cfg.Token.Role; role != "" && role != config.RoleEdge || cfg.Sources.Any() {
		return Result{}, exit.Usagef("a proxy needs an edge, which joins with a command of its own: " +
			"use --proxy with a token from 'firebreak token create --role edge --region REGION', and without a source of machines")
	}
	cfg.Token.Role = config.RoleEdge
	if _, err := cfg.planProxy(ctx); err != nil {
		return Result{}, err
	}
	e, err := Enroll(ctx, cfg)
	if err != nil {
		return Result{}, err
	}
	r, err := cfg.startWithProxy(ctx, e)
	if err != nil && e.undo != nil {
		err = errors.Join(err, e.undo(ctx))
	}
	return r, err
}

// planProxy changes nothing. For an edge that has not joined, it plans with a stand-in for edge.toml.
func (cfg Config) planProxy(ctx context.Context) (*proxywiring.Plan, error) {
	text, err := configfile.ReadText(cfg.Layout.ConfigFile(config.RoleEdge))
	if errors.Is(err, fs.ErrNotExist) {
		if len(cfg.Token.Globals) == 0 {
			return nil, fmt.Errorf("this host has no edge, which the proxy needs; %w", ErrNoToken)
		}
		text, _, err = cfg.Layout.Draft(installation.Plan{Role: config.RoleEdge, Fleet: cfg.Token.Fleet, Name: "edge", Routers: cfg.Token.Globals})
	}
	if err != nil {
		return nil, err
	}
	return proxywiring.NewPlan(ctx, cfg.Layout, cfg.Proxy, text)
}

func (cfg Config) startWithProxy(ctx context.Context, e Enrolled) (Result, error) {
	plan, err := cfg.wireProxy(ctx, &e)
	if err != nil {
		return Result{}, fmt.Errorf("the edge has joined, but its proxy is not set up: %w\nFix that, and run this command again", err)
	}
	r, err := Start(ctx, cfg, e)
	if err != nil {
		return r, err
	}
	p := plan.Edge.Proxy
	r.Proxy = &ProxyResult{
		Kind: p.Kind, Unit: plan.Unit(), HTTP: p.HTTP, HTTPS: p.HTTPS, Health: p.Health, Private: p.Private, ACME: p.ACME, Certificates: p.Certificates,
	}
	r.Warnings = slices.Concat(r.Warnings, plan.Warnings, cfg.keysBesideRoot())
	ctx, cancel := regardless(ctx)
	defer cancel()
	if err := plan.CheckRuns(ctx); err != nil {
		return r, fmt.Errorf("the edge is ready, but its proxy has stopped: %w", err)
	}
	return r, nil
}

// wireProxy restarts the edge even if nothing has changed here, because the user may have edited its file.
func (cfg Config) wireProxy(ctx context.Context, e *Enrolled) (*proxywiring.Plan, error) {
	unlock, err := cfg.Layout.Lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	plan, err := cfg.planProxy(ctx)
	if err != nil {
		return nil, err
	}
	e.File = plan.Edge
	e.Changed = e.Changed || plan.ChangesEdge()
	cfg.compareWithOtherEdges(ctx, plan.Edge)
	if err := plan.Apply(ctx); err != nil {
		return nil, err
	}
	return plan, cfg.whileStopped(ctx, func() error { return nil })
}

// keysBesideRoot warns if an edge that runs as root can read a key that issues certificates.
func (cfg Config) keysBesideRoot() (warnings []string) {
	const asRoot = "the edge now runs as root, so a break-in there would yield "
	if slices.Contains(cfg.Layout.Roles(), config.RoleGlobal) {
		warnings = append(warnings, asRoot+"the keys of this host's global node: before production, move the edge to another host")
	}
	key := filepath.Join(cfg.Layout.AuthorityDir(), identity.AuthorityKey)
	if _, err := os.Stat(key); err == nil {
		warnings = append(warnings, asRoot+"the CA's key: before production, move "+key+" off this host")
	}
	return warnings
}

// removeProxy undoes the wiring of an edge that has stopped.
func (l *leaver) removeProxy(ctx context.Context) error {
	edge, ok := l.file.(*config.Edge)
	if !ok {
		return nil
	}
	warnings, err := proxywiring.Remove(ctx, l.Layout, edge)
	l.out.Warnings = append(l.out.Warnings, warnings...)
	return err
}
