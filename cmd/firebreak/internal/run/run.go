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
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/clone"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// options holds what the command passes to a role.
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

// role is an opened role.
type role interface {
	Run(ctx context.Context) error
	AdminConfig() adminport.Config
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

// run runs the role of f until ctx ends.
func run(ctx context.Context, f config.File, o options) error {
	recent := &recentLog{out: o.logs}
	s := process{Common: *f.Shared(), version: o.version, now: o.now, bug: o.bug, registry: newRegistry(o.version), log: logger(f.Shared().Log, recent), recent: recent}
	hangups, stop := hangups()
	defer stop()
	if err := awaitFiles(ctx, s, hangups, func() error { return s.readFiles(f) }); err != nil {
		return nil // told to stop
	}
	if err := s.matchCertificate(f); err != nil {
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
		stopChecks := inBackground(ctx, func(ctx context.Context) { logChecks(ctx, o.joined.Config, f, s.log) })
		defer stopChecks()
	}
	o.probes.Show(n.AdminConfig())
	o.probes.MarkStarted()
	defer o.probes.Reset()
	look := func() { s.checkConfig(n, f, o.reload) }
	return s.whileOriginal(ctx, clone.Role{Path: o.path, File: f}, n, func(ctx context.Context) error {
		return serve(ctx, n, s, follow, func(ctx context.Context) error { return handleHangups(ctx, hangups, n, s, look) })
	})
}
