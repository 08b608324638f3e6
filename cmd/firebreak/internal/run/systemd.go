package run

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

const (
	startExtra = "EXTEND_TIMEOUT_USEC=60000000" // extends systemd's timeout for the start by 60s
	startEvery = 20 * time.Second
)

// withLongStart runs a part of the start, and asks systemd to extend the
// timeout until it has finished. An upgrade may first convert a database of
// several GB; if systemd ended the process, the conversion would start again
// each time.
func withLongStart(log *slog.Logger, start func()) {
	stop := inBackground(context.Background(), func(ctx context.Context) {
		notify(log, startExtra)
		for backoff.Wait(ctx, startEvery) == nil {
			notify(log, startExtra)
		}
	})
	defer stop()
	start()
}

// heartbeat tells systemd that the process is ready, then regularly that it is
// alive, and at the end that it stops. Without systemd it does nothing. Package
// watchdog handles loops that hang; the heartbeat is for a process that gets no
// CPU time at all.
func heartbeat(ctx context.Context, log *slog.Logger) error {
	notify(log, daemon.SdNotifyReady)
	notify(log, "STATUS=serving")
	defer func() {
		if !errors.Is(context.Cause(ctx), errMoved) { // systemd kills a process that says so and stays
			notify(log, daemon.SdNotifyStopping)
		}
	}()
	every, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		log.Warn("cannot read the settings of systemd's watchdog: sending it no heartbeats", "err", err)
	}
	if every <= 0 {
		<-ctx.Done()
		return nil
	}
	for backoff.Wait(ctx, every/2) == nil {
		notify(log, daemon.SdNotifyWatchdog)
	}
	return nil
}
