// Package templaterender runs templates from the command line. It connects package template, which the
// role edge uses too, to the routers and the node of a client.
package templaterender

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/home"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

// Job is one run of `firebreak template`.
type Job struct {
	Templates []string // each FROM:TO or FROM:TO:RELOAD
	Apps      []string // that the function apps lists
	Check     string   // shell command that fails for a bad file; empty for none
	Home      string   // as in catalog.Config
	Failover  []string // as in catalog.Config
	Networks  []string // CIDR ranges, for catalog.Config.PrivateNetworks
	Locality  string   // its machines come first; empty for none
	Once      bool     // render one time, and return
	Partial   bool     // render although a region is silent

	Wait           time.Duration // for answers, with Once
	CommandTimeout time.Duration // of a check or reload
	MinInterval    time.Duration // between two reloads

	Out io.Writer // gets the templates whose TO is -
	Log io.Writer
}

// config parses the templates, and returns what these need together.
func (j Job) config() (cfg template.Config, all template.Needs, err error) {
	if len(j.Templates) == 0 {
		return cfg, all, errors.New("want FROM:TO or FROM:TO:RELOAD; --example nginx prints a sample template")
	}
	cfg = template.Config{Apps: j.Apps, Partial: j.Partial, Proxy: backend.Proxy{HTTP: ":80"}}
	var errs []error
	for _, app := range j.Apps {
		if app != catalog.AllApps {
			errs = append(errs, fleet.App(app).Check())
		}
	}
	if err := home.Check(j.Home); err != nil {
		errs = append(errs, fmt.Errorf("--home: %w", err))
	}
	if err := home.CheckFailover(j.Home, j.Failover); err != nil {
		errs = append(errs, fmt.Errorf("--failover: %w", err))
	}
	if _, err := endpoint.ParseNetworks(j.Networks); err != nil {
		errs = append(errs, fmt.Errorf("--private-networks: %w", err))
	}
	if j.Locality != "" {
		errs = append(errs, fleet.CheckLocality(j.Locality))
	}
	for _, arg := range j.Templates {
		parts := append(strings.SplitN(arg, ":", 3), "", "")
		if parts[0] == "" || parts[1] == "" {
			errs = append(errs, fmt.Errorf("%q: want FROM:TO or FROM:TO:RELOAD; use - as TO to print the result", arg))
			continue
		}
		cfg.Templates = append(cfg.Templates, template.Spec{
			From: parts[0], To: parts[1], Reload: parts[2],
			Check: j.Check, Timeout: j.CommandTimeout, MinInterval: j.MinInterval,
		})
		needs, err := template.Inspect(parts[0])
		errs = append(errs, err)
		all.Catalog = all.Catalog || needs.Catalog
		all.Apps = all.Apps || needs.Apps
		cfg.Routes = cfg.Routes || needs.Routes
		all.Node = all.Node || needs.Node
	}
	if !all.Apps { // machines leave their region only while somebody uses them
		cfg.Apps = nil
	}
	return cfg, all, errors.Join(errs...)
}

// Run renders the templates until ctx ends, or once.
func (j Job) Run(ctx context.Context, c *client.Client) (err error) {
	cfg, needs, err := j.config()
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	routers, node := c.Split()
	cfg.Stdout, cfg.Logger = j.Out, slog.New(slog.NewTextHandler(j.Log, nil))
	if !j.Once { // SIGHUP asks a daemon to read its files again, which this one does by itself
		hangups := make(chan os.Signal, 1)
		signal.Notify(hangups, syscall.SIGHUP) // with signal.Ignore the commands would ignore it too
		defer signal.Stop(hangups)
	}
	var r *template.Renderer // set before the catalog runs
	if needs.Catalog {
		alive := func(ctx context.Context) error { return r.Alive(ctx) }
		if cfg.Catalog, err = j.catalog(routers, cfg, alive); err != nil {
			return err
		}
	}
	if needs.Node {
		conn, err := dialNode(node)
		if err != nil {
			return err
		}
		defer conn.Close()
		cfg.Node = regionpb.NewRegionServiceClient(conn)
	}
	if r, err = template.New(cfg); err != nil {
		return exit.With(exit.Usage, err)
	}
	ctx, stop := context.WithCancel(ctx)
	var background errgroup.Group
	defer func() { stop(); err = errors.Join(err, background.Wait()) }()
	if cfg.Catalog != nil {
		background.Go(func() error { return cfg.Catalog.Run(ctx) })
	}
	if j.Once {
		return withExitCode(r.Once(ctx, j.Wait))
	}
	return r.Run(ctx)
}

// withExitCode adds the exit code to an error that says that an answer is missing.
func withExitCode(err error) error {
	apps, _ := errors.AsType[*backend.WaitError](err)
	rows, _ := errors.AsType[*template.RowsError](err)
	switch {
	case apps != nil && apps.Partial, rows != nil && rows.Partial:
		return exit.With(exit.Partial, err)
	case apps != nil, rows != nil:
		return exit.With(exit.Unanswered, err)
	}
	return err
}

// canary reports whether the command keeps running, and learns whether a proxy takes its files.
func (j Job) canary(templates []template.Spec) bool {
	return !j.Once && template.ReachesProxy(templates)
}

func (j Job) catalog(c *client.Client, cfg template.Config, alive func(context.Context) error) (*catalog.Client, error) {
	routers, err := c.Routers()
	if err != nil {
		return nil, err
	}
	source, err := c.Identity()
	if err != nil {
		return nil, err
	}
	if err := c.CheckExpiry(); err != nil && j.Once {
		return nil, err
	} else if err != nil && cfg.Logger != nil { // the catalog retries, and rereads the files
		cfg.Logger.Error("routers refuse this command", "err", err)
	}
	files := source.Files()
	own := catalog.Config{
		Cert: files.Cert, Key: files.Key, CA: files.CA, Client: "firebreak template", Locality: j.Locality,
		Home: j.Home, Failover: j.Failover, AllApps: cfg.Apps.All(), Routes: cfg.Routes, Metadata: true,
		Alive: alive, AliveWithin: template.AliveWithin, NoCanary: !j.canary(cfg.Templates), Unlisted: true,
		OnHang:   func() {}, // the proxy is another process
		NoProbes: true,      // the command may run far from it
	}
	own.PrivateNetworks, _ = endpoint.ParseNetworks(j.Networks) // config has checked them
	if !j.Once {                                                // the error of one rendering says why no router answers
		own.Logger = cfg.Logger
	}
	for _, r := range routers {
		own.Routers = append(own.Routers, r.Address)
	}
	cat, err := catalog.New(own)
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	cfg.Apps.Watch(cat)
	return cat, nil
}

// dialNode returns a connection to the region node. It does not wait for the node, which
// may start later.
func dialNode(c *client.Client) (*grpc.ClientConn, error) {
	node, err := c.Node(client.Region)
	if err != nil {
		return nil, fmt.Errorf("a template calls the function 'sql', which needs a region node: %w", err)
	}
	if node.Socket {
		return rpc.DialSocket(node.Address)
	}
	source, err := c.Identity()
	if err != nil {
		return nil, err
	}
	return rpc.DialUnresolved(c.Network(source), node.Address, source, identity.HasRole(source.ID().Fleet, identity.Node, identity.Gateway))
}
