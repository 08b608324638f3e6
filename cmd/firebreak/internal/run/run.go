// Package run implements `firebreak run`, which runs one role from its
// configuration file until it is told to stop. Packages region, global, router,
// router/edge and region/worker implement the roles. This package handles what belongs
// to the process: its data directory, certificate, log and systemd notifications.
package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/global"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/goruntime/cpus"
	"github.com/firebreak-dev/firebreak/internal/host/goruntime/memory"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/system/journal"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/clone"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/admin"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/revocation"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router"
	"github.com/firebreak-dev/firebreak/router/edge"
)

// Command returns `firebreak run`.
func Command(version string) *cobra.Command { return CommandWithClock(version, time.Now) }

// CommandWithClock is Command for a test of a host whose clock is wrong. Only a region node uses
// that clock, and it checks certificates by the real time.
func CommandWithClock(version string, now func() time.Time) *cobra.Command {
	var role, file, bug string
	var links int
	var shortLived bool
	var joining joinFlags
	c := &cobra.Command{
		Use:   "run --role ROLE -c FILE | --join [TOKEN]",
		Short: "Run a region node, global node, router, edge or worker daemon",
		Long: `Run a region node, a global node, a router, an edge or the worker daemon. On
SIGTERM or SIGINT, the process finishes its current requests and exits with 0.
It rereads its certificate and schema files periodically, and immediately on
SIGHUP. On SIGHUP, it also checks its configuration file. It logs the results,
and the changed keys that need a restart.

While the certificate, key, CA, token or control file is missing or invalid, the
process waits. Its log, systemd and /readyz say which file it waits for.

If the host loses the address that 'firebreak join' detected, the process detects
a new one, at its start or within seconds. It never moves from a private address
to a public one, and it returns to the file's address if that comes back.

The worker daemon (--role worker) publishes what runs on this host to the local
region node. It has no certificate, and waits while the node is down. Stopping
it changes no machine.

With --join, the process first joins a fleet as 'firebreak join' does, and keeps
all files below --dir. Use this in a container. Give the token as an argument,
in $FIREBREAK_TOKEN, or with --join-file. Other users of the host can see a
token that is given as an argument. The log says "joined and ready", or which
port is blocked. After a reseed, the process restarts automatically. At a later
start with the same directory:

    - it needs neither a token nor a global node
    - if its certificate has expired or was revoked, it joins again with the
      token, if that is still valid, and keeps its data
    - it keeps its original name, even if the hostname has changed
    - if it has lost its detected IP address, or --address differs, it saves
      the new address and renews its certificate
    - it ignores a token that replaces another process of its region or role
    - it makes its keys private again if their group may write to them

--settings names a TOML file, such as one from a ConfigMap. At each start, its
keys replace those of the file that --join wrote; a key that you remove returns
to its old value. ${NAME} stands for an environment variable, and $${NAME} for
that text. Behind a load balancer or NodePort, set grpc.advertise = "HOST:PORT"
there; gossip stays on --address. Releases before 0.5 have no --settings.

The key 'probes' opens a port without TLS or authentication. It serves /metrics,
/readyz, and two checks that pass even if all other processes are down:

    /livez     the process runs, though it may still be joining
    /startedz  it has joined, and opened its data and ports; the worker daemon
               has published its sources, or has tried for 30 seconds

A process that has joined does not start on a copy of its disk; with --join and
a token, the copy joins as a new host. A changed /etc/machine-id shows a copy,
except in Docker or Podman, or without systemd. $FIREBREAK_MACHINE_ID replaces
that file; an empty value turns the comparison off.

Exit code 78 means that a person must fix something first: the configuration is
invalid, the token is missing or rejected, the certificate or the data directory
belongs to another node, this host is a copy, or the worker already has another
daemon. After any other code, the supervisor should restart the process:

    70  an internal loop made no progress
    74  the disk did not confirm a write, or returned wrong data
    75  the region was restored from a backup (reseeded)
    2   the program crashed
    1   any other error`,
		Example: `  firebreak run --role region -c /etc/firebreak/region.toml
  firebreak run --join-file /run/secrets/firebreak-token`,
		Args: joining.checkArgs,
		RunE: func(c *cobra.Command, args []string) error {
			r, err := config.ParseAnyRole(role)
			if err != nil && (role != "" || !joining.isSet()) {
				return exit.With(exit.Usage, err)
			}
			logs := newPipe(journal.ByLevel(c.ErrOrStderr()))
			o := options{version: version, now: now, logs: logs, links: links, bug: bug, probes: &probePort{}}
			defer o.probes.close()
			if joining.isSet() {
				cfg, err := joining.enroll(c, args, r, o.probes, logger(config.Log{}, logs))
				if c.Context().Err() != nil {
					return nil // told to stop
				} else if err != nil {
					return logs.finalError(forSupervisor(err))
				}
				r, file, o.joined = cfg.Token.Role, cfg.Layout.ConfigFile(cfg.Token.Role), &cfg
			}
			if shortLived && r != config.RoleEdge {
				return exit.With(exit.Usage, errors.New("--short-lived applies only to --role edge"))
			}
			o.path = file
			o.load = func() (config.File, string, error) {
				f, detected, err := installation.Load(r, file)
				if edge, ok := f.(*config.Edge); ok && err == nil && shortLived {
					edge.ShortLived = true
				}
				return f, detected, err
			}
			return logs.finalError(loadAndRun(c.Context(), o))
		},
	}
	cmdflag.OptionalRole(c, &role)
	joining.add(c)
	c.Flags().StringVarP(&file, "config", "c", "", "the role's configuration file")
	c.Flags().BoolVar(&shortLived, "short-lived", false, "for an edge on a temporary host: the fleet forgets the edge once it stops or has been unreachable for ten minutes")
	c.Flags().IntVar(&links, linksFlag, noLinks, "file descriptor of the socket on which dev sends simulated network faults")
	c.Flags().StringVar(&bug, bugFlag, "", "for 'firebreak dev': while this file exists, a region node crashes on the bad rows that dev injects")
	for _, flag := range []string{linksFlag, bugFlag} {
		if err := c.Flags().MarkHidden(flag); err != nil {
			panic(err) // only for a flag that was not registered above
		}
	}
	return c
}

// loadAndRun runs the role of the configuration file.
func loadAndRun(ctx context.Context, o options) error {
	for {
		f, detected, err := o.load()
		if err != nil {
			return exit.With(exit.Config, fmt.Errorf("configuration:\n%w", err))
		}
		if err := (clone.Role{Path: o.path, File: f}).Check(ctx, ""); err != nil {
			return err
		}
		if err := o.probes.open(f.Shared().Probes, logger(f.Shared().Log, o.logs)); err != nil {
			return err
		}
		if w, ok := f.(*config.Worker); ok {
			return runWorker(ctx, w, o)
		}
		if again, err := runAtAddress(ctx, f, detected, o); !again {
			return err
		}
	}
}

// role is an opened role.
type role interface {
	Run(ctx context.Context) error
	AdminConfig() admin.Config
}

// process holds what every role gets.
type process struct {
	config.Common
	identity *identity.Source
	agent    *renewal.Agent // nil unless the process has joined with a token
	tokens   config.Tokens
	log      *slog.Logger
	recent   *recentLog // keeps the latest log
	registry *prometheus.Registry
	version  string
	now      func() time.Time
	network  network.Network
	bug      string // see bugFlag

	// Only for a process without an agent.
	follower *revocation.Follower
	routers  []string // in the file of an edge
}

// readFiles reads the files that other programs put on this host: the
// certificate, the tokens and the control file.
func (s *process) readFiles(f config.File) (err error) {
	s.tokens, err = config.ReadTokens(f)
	err = errors.Join(err, config.CheckControl(f))
	if s.identity != nil {
		return err
	}
	id, idErr := identity.Open(identity.Config{Files: s.TLS.Files(), Logger: s.log, Metrics: s.registry, Explain: alarm.OfCertificate})
	if idErr == nil {
		s.identity = id
	}
	return errors.Join(idErr, err)
}

// options holds the flags of the command.
type options struct {
	version string
	now     func() time.Time
	logs    io.Writer
	probes  *probePort
	links   int                                              // see linksFlag
	bug     string                                           // see bugFlag
	path    string                                           // of the configuration file
	load    func() (f config.File, detected string, _ error) // see installation.Load
	joined  *joined                                          // nil without --join
}

func (o options) reload() (config.File, error) {
	f, _, err := o.load()
	return f, err
}

// run runs the role of f until ctx ends.
func run(ctx context.Context, f config.File, o options) error {
	recent := &recentLog{out: o.logs}
	s := process{Common: *f.Shared(), version: o.version, now: o.now, bug: o.bug, registry: newRegistry(o.version), log: logger(f.Shared().Log, recent), recent: recent}
	hangups, stop := hangups()
	defer stop()
	if err := awaitFiles(ctx, s, hangups, func() error { return s.readFiles(f) }); err != nil {
		return nil // told to stop
	}
	if err := config.Match(s.identity.ID(), f); err != nil {
		return exit.With(exit.Config, fmt.Errorf("%s: %w", s.TLS.Cert, err))
	}
	unlock, err := lock(s.Data)
	if err != nil {
		return err
	}
	defer unlock()
	if on, err := mount.Of(s.Data); err == nil && on.Network() {
		s.log.Warn(config.NetworkWarning(s.Data, on))
	}
	if err := checkOwner(s.Data, s.identity.ID()); err != nil {
		return err
	}
	follow, err := joinLinks(ctx, o.links, &s)
	if err != nil {
		return err
	}
	s.openAgent(f, o.path)
	var n role
	withLongStart(s.log, func() { n, err = open(ctx, f, s) })
	if errors.Is(err, sqlite.ErrForeign) {
		return exit.With(exit.Config, err)
	} else if err != nil {
		return err
	}
	if err := writeOwner(s.Data, s.identity.ID()); err != nil {
		return err
	}
	if o.joined != nil {
		var checks sync.WaitGroup
		checking, cancel := context.WithCancel(ctx)
		checks.Go(func() { logChecks(checking, o.joined.Config, f, s.log) })
		defer checks.Wait()
		defer cancel()
	}
	o.probes.Show(n.AdminConfig())
	o.probes.MarkStarted()
	defer o.probes.Reset()
	look := func() { s.checkConfig(n, f, o.reload) }
	return s.whileOriginal(ctx, clone.Role{Path: o.path, File: f}, func(ctx context.Context) error {
		return serve(ctx, n, s, follow, func(ctx context.Context) error { return handleHangups(ctx, hangups, n, s, look) })
	})
}

// mostGarbage returns by how many percent the heap of a role may grow under load. A global node's
// load is a snapshot for a router, or its own start; neither must double its memory. Likewise, queries
// must not double the memory of a router, nor a large deploy that of an edge.
func mostGarbage(n role) int {
	switch n.(type) {
	case *global.Node:
		return 35
	case *router.Router:
		return 60
	case *edge.Edge:
		return 50
	}
	return 100
}

// serve runs an opened role, the systemd heartbeat, follow and answer until one
// of them fails or ctx ends.
func serve(ctx context.Context, n role, s process, follow, answer func(context.Context) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.Run(ctx) })
	if s.agent != nil {
		g.Go(func() error { return s.agent.Run(ctx) })
		g.Go(func() error { s.agent.Find(ctx, s.neighbours(n)); return nil })
	} else {
		g.Go(func() error { s.follower.Run(ctx, s.neighbours(n).Ask); return nil })
	}
	g.Go(func() error { return heartbeat(ctx, s.log) })
	g.Go(func() error { cpus.Fit(ctx); return nil })
	g.Go(func() error { memory.Release(ctx); return nil })
	g.Go(func() error { memory.Tighten(ctx, mostGarbage(n)); return nil })
	g.Go(func() error { return follow(ctx) })
	g.Go(func() error { return answer(ctx) })
	about := []any{"identity", s.identity.ID().String(), "version", s.version, "data", s.Data}
	s.log.Info("started", append(about, postgresAddresses(n)...)...)
	start := time.Now()
	err := g.Wait()
	if err != nil {
		err = fmt.Errorf("after %v: %w", time.Since(start).Round(time.Second), err)
		if sqlite.MustEnd(err) {
			err = exit.With(exit.Disk, err)
		} else if errors.Is(err, region.ErrRestart) {
			err = exit.With(exit.Restart, err)
		}
		return err
	}
	s.log.Info("stopped")
	return nil
}

// logger creates the log of the process. The level and format have been checked
// with the configuration.
func logger(cfg config.Log, out io.Writer) *slog.Logger {
	var level slog.Level
	if level.UnmarshalText([]byte(cfg.Level)) != nil {
		level = slog.LevelInfo
	}
	opts := &slog.HandlerOptions{Level: level}
	if cfg.Format == "json" {
		return slog.New(slog.NewJSONHandler(out, opts))
	}
	return slog.New(slog.NewTextHandler(out, opts))
}

// newRegistry creates the metrics registry, with the metrics of the Go runtime
// and of the process.
func newRegistry(version string) *prometheus.Registry {
	r := prometheus.NewRegistry()
	liveHeap := collectors.GoRuntimeMetricsRule{Matcher: regexp.MustCompile(`^/gc/heap/live:bytes$`)}
	r.MustRegister(collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(liveHeap)))
	r.MustRegister(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	info := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "firebreak_build_info", Help: "Always 1. The label version is the version of the running program.", ConstLabels: prometheus.Labels{"version": version},
	})
	info.Set(1)
	r.MustRegister(info)
	return r
}

// worker returns the name of the node.
func (s process) worker() fleet.Worker { return fleet.Worker(s.Node) }
