package run

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/region"
)

// hangups returns a channel for SIGHUP. Signals that arrive before the role
// runs are handled then. While one is being handled, at most one more is kept,
// because handling it covers all the others.
func hangups() (_ <-chan os.Signal, stop func()) {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return c, func() { signal.Stop(c) }
}

// checkConfig checks the configuration file again, so that errors in it are
// found before the next restart. It logs the keys whose changes need a restart.
func (s process) checkConfig(n any, running config.File, reload func() (config.File, error)) {
	f, err := reload()
	if err == nil && s.identity != nil {
		err = s.matchCertificate(f)
	}
	if err != nil {
		s.log.Error("SIGHUP: the configuration file is invalid and the next start would fail; this process continues with the old configuration", "err", err)
		return
	}
	keys := config.Changed(running, f)
	if hasGeneration(n, f) {
		keys = slices.DeleteFunc(keys, func(key string) bool { return key == "generation" })
	}
	if len(keys) > 0 {
		s.log.Warn("SIGHUP: changes to the configuration file need a restart", "keys", keys)
		return
	}
	s.log.Info("SIGHUP: configuration file checked", "changed", false)
}

// hasGeneration reports whether a region node already runs in the generation of a configuration file.
func hasGeneration(n any, f config.File) bool {
	node, isNode := n.(*region.Node)
	file, isFile := f.(*config.Region)
	if !isNode || !isFile {
		return false
	}
	g, err := config.ParseGeneration(file.Generation)
	return err == nil && node.Generation() == gossip.Generation{Number: g.Number, Bits: g.Bits}
}

// handleHangups checks the configuration file, and rereads the certificate and
// the schema files at each SIGHUP, until ctx ends. It logs the results.
func handleHangups(ctx context.Context, hangups <-chan os.Signal, n role, s process, lookAtConfig func()) error {
	onHangup(ctx, hangups, func() {
		lookAtConfig()
		changed, err := s.identity.Reload(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			s.log.Error("SIGHUP: certificate not reloaded, the last valid one stays in use", "not_after", s.identity.NotAfter(), "err", err)
		} else {
			s.log.Info("SIGHUP: certificate checked", "changed", changed, "not_after", s.identity.NotAfter())
		}
		if node, ok := n.(*region.Node); ok {
			loaded, err := node.LookAtSchema(ctx)
			if ctx.Err() != nil {
				return
			}
			if err != nil {
				s.log.Error("SIGHUP: schema files are not loaded: the schema stays unchanged", "err", err)
			} else {
				s.log.Info("SIGHUP: schema files checked", "changed", loaded)
			}
		}
	})
	return nil
}
