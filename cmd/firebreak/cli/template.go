package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/example"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

// templateFlags are the flags of `firebreak template`.
type templateFlags struct {
	apps                     []string
	check, locality, example string
	once, partial            bool
	commandTimeout, wait     time.Duration
	minInterval              time.Duration
}

func templateCommand(e *env) *cobra.Command {
	var f templateFlags
	c := &cobra.Command{
		Use:   "template FROM:TO[:RELOAD]...",
		Short: "Keep a proxy's configuration file up to date",
		Long: `Render the template FROM into the file TO whenever machines or rows change, and run
the shell command RELOAD after each change of the file, until you interrupt it. A TO
of - prints the text. After any failure the old file stays. Files with the same RELOAD,
or with a --check without {}, change together. The role edge does the same from a
configuration file, and also keeps its answers over a restart.

With --once the exit code is 4 if a region is not covered, and 5 if nobody answers.`,
		RunE: func(c *cobra.Command, args []string) error {
			if f.example != "" {
				return e.printExample(f.example, args)
			}
			cfg, needs, err := f.config(args)
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			return e.runTemplates(c.Context(), f, cfg, needs)
		},
	}
	e.addTargetFlags(c, aRouter|aNode)
	flags := c.Flags()
	flags.StringSliceVar(&f.apps, "apps", []string{catalog.AllApps}, "apps that the function apps lists")
	flags.StringVar(&f.check, "check", "", "shell command that fails for a bad file; {} stands for the new file, and without {} that is already in its place")
	flags.StringVar(&f.locality, "locality", "", "machines in regions of this locality come first")
	flags.BoolVar(&f.once, "once", false, "render one time, and exit")
	flags.BoolVar(&f.partial, "partial", false, "render although a region is silent; the file may lack its machines")
	flags.StringVar(&f.example, "example", "", "print a template or configuration to begin with: "+strings.Join(example.Names(), ", "))
	cmdflag.Offer(c, "example", example.Names()...)
	cmdflag.Positive(flags, &f.wait, "timeout", client.DefaultTimeout, "with --once: how long to wait for answers")
	cmdflag.Positive(flags, &f.commandTimeout, "command-timeout", template.DefaultTimeout, "time after which the check or the reload is killed")
	cmdflag.Positive(flags, &f.minInterval, "min-interval", 0, "least time between two reloads (default none)")
	return c
}

func (e *env) printExample(name string, args []string) error {
	text, ok := example.Text(name)
	if !ok || len(args) > 0 {
		return exit.With(exit.Usage, fmt.Errorf("--example wants one of %s, and no other argument", strings.Join(example.Names(), ", ")))
	}
	_, err := fmt.Fprint(e.out, text)
	return err
}

// config parses the arguments and their templates, and returns what these need together.
func (f templateFlags) config(args []string) (cfg template.Config, all template.Needs, err error) {
	if len(args) == 0 {
		return cfg, all, errors.New("want FROM:TO or FROM:TO:RELOAD; --example nginx prints a template to begin with")
	}
	cfg = template.Config{Apps: f.apps, Partial: f.partial}
	var errs []error
	for _, app := range f.apps {
		if app != catalog.AllApps {
			errs = append(errs, fleet.App(app).Check())
		}
	}
	if f.locality != "" {
		errs = append(errs, fleet.CheckLocality(f.locality))
	}
	for _, arg := range args {
		parts := append(strings.SplitN(arg, ":", 3), "", "")
		if parts[0] == "" || parts[1] == "" {
			errs = append(errs, fmt.Errorf("%q: want FROM:TO or FROM:TO:RELOAD; a TO of - prints the text", arg))
			continue
		}
		cfg.Templates = append(cfg.Templates, template.Spec{From: parts[0], To: parts[1], Reload: parts[2], Check: f.check, Timeout: f.commandTimeout, MinInterval: f.minInterval})
		needs, err := template.Inspect(parts[0])
		all, errs = template.Needs{Catalog: all.Catalog || needs.Catalog, Apps: all.Apps || needs.Apps, Node: all.Node || needs.Node}, append(errs, err)
	}
	if !all.Apps { // machines leave their region only while somebody uses them
		cfg.Apps = nil
	}
	return cfg, all, errors.Join(errs...)
}

func (e *env) runTemplates(ctx context.Context, f templateFlags, cfg template.Config, needs template.Needs) (err error) {
	cfg.Stdout, cfg.Logger = e.out, slog.New(slog.NewTextHandler(e.err, nil))
	if !f.once { // SIGHUP asks a daemon to read its files again, which this one does by itself
		hangups := make(chan os.Signal, 1)
		signal.Notify(hangups, syscall.SIGHUP) // with signal.Ignore the commands would ignore it too
		defer signal.Stop(hangups)
	}
	var r *template.Renderer // set before the catalog runs
	if needs.Catalog {
		alive := func(ctx context.Context) error { return r.Alive(ctx) }
		if cfg.Catalog, err = e.templateCatalog(f, cfg, alive); err != nil {
			return err
		}
	}
	if needs.Node {
		conn, err := e.templateNode()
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
	if f.once {
		return withTemplateCode(r.Once(ctx, f.wait))
	}
	return r.Run(ctx)
}

// withTemplateCode adds the exit code to an error that says that an answer is missing.
func withTemplateCode(err error) error {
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
func (f templateFlags) canary(templates []template.Spec) bool {
	return !f.once && template.ReachesProxy(templates)
}

func (e *env) templateCatalog(f templateFlags, cfg template.Config, alive func(context.Context) error) (*catalog.Client, error) {
	asked, _ := e.client.Split()
	routers, err := asked.Routers()
	if err != nil {
		return nil, err
	}
	source, _ := asked.Identity() // Routers has checked it
	files := source.Files()
	own := catalog.Config{
		Cert: files.Cert, Key: files.Key, CA: files.CA, Client: "firebreak template", Locality: f.locality,
		AllApps: cfg.Apps.All(), Metadata: true,
		Alive: alive, AliveWithin: template.AliveWithin, NoCanary: !f.canary(cfg.Templates), Unlisted: true,
	}
	if !f.once { // the error of one rendering says why no router answers
		own.Logger = cfg.Logger
	}
	for _, r := range routers {
		own.Routers = append(own.Routers, r.Address)
	}
	c, err := catalog.New(own)
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	cfg.Apps.Watch(c)
	return c, nil
}

// templateNode returns a connection to the region node. It does not wait for the node, which
// may start later.
func (e *env) templateNode() (*grpc.ClientConn, error) {
	_, asked := e.client.Split()
	node, err := asked.Node(client.Region)
	if err != nil {
		return nil, fmt.Errorf("a template calls sql: %w", err)
	}
	if node.Socket {
		return rpc.DialSocket(node.Address)
	}
	source, _ := asked.Identity() // Node has checked it
	return rpc.Dial(node.Address, source, identity.HasRole(source.ID().Fleet, identity.Node, identity.Gateway))
}
