package run

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
)

const retryEvery = time.Second

// awaitFiles repeats try until it succeeds or ctx ends. Other programs provide
// the files: a host that reboots while its certificate is being renewed must
// recover without help. Meanwhile, the log, systemd and /readyz say what is
// missing. SIGHUP triggers the next attempt immediately.
func awaitFiles(ctx context.Context, s process, hangups <-chan os.Signal, try func() error) error {
	err := try()
	if err == nil {
		return nil
	}
	var missing atomic.Pointer[error] // holds a copy, since the loop changes err while /readyz reads
	missing.Store(new(err))
	defer serveReadiness(ctx, s, func() error { return *missing.Load() })()
	tick := time.NewTicker(retryEvery)
	defer tick.Stop()
	for said := ""; err != nil; err = try() {
		missing.Store(new(err))
		if what := strings.ReplaceAll(err.Error(), "\n", "; "); what != said {
			said = what
			s.log.Warn("waiting for required files; the process starts once they are valid", "missing", what)
			notify(s.log, "STATUS=waiting: "+what)
		}
		notify(s.log, startExtra)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-hangups:
		case <-tick.C:
		}
	}
	s.log.Info("all required files are valid")
	notify(s.log, "STATUS=starting")
	return nil
}

// serveReadiness opens the admin port before it returns, and serves it until stop
// is called; then the role opens the port itself. If the port cannot be opened,
// only the log shows what is missing.
func serveReadiness(ctx context.Context, s process, ready func() error) (stop func()) {
	const cannotServe = "cannot serve the admin port while waiting for required files"
	if s.Admin == "" {
		return func() {}
	}
	srv, err := adminport.New(adminport.Config{Listen: s.Admin, Ready: ready, Registry: s.registry, Logger: s.log})
	if err != nil {
		s.log.Warn(cannotServe, "err", err)
		return func() {}
	}
	return inBackground(ctx, func(ctx context.Context) {
		if err := srv.Run(ctx); err != nil && !errors.Is(err, context.Canceled) {
			s.log.Warn(cannotServe, "err", err)
		}
	})
}

// notify sends a state to systemd. Without systemd it does nothing.
func notify(log *slog.Logger, state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		log.Warn("cannot notify systemd", "state", state, "err", err)
	}
}
