package join

import (
	"context"
	"errors"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
)

// ErrPeersGone says that a short-lived node is not ready because other hosts have vanished. That ends
// without a person, so a start-up script must go on.
var ErrPeersGone = errors.New("this node is waiting for peers that may be gone")

// errSeedsSilent says that no seed of a short-lived node answers. Wait then gives up after silentSeedsFor,
// because the worker daemon is started only afterwards.
var errSeedsSilent = errors.New("none answers")

const silentSeedsFor = 3 * time.Second

// JoinUnattended is JoinAll for a start-up script, which nobody runs a second time. Each attempt gets the
// timeout. If one has spent any of that time waiting for the global nodes and then runs out, another
// follows, until ctx ends.
func JoinUnattended(ctx context.Context, cfg Config, timeout time.Duration) ([]Result, error) {
	for {
		cfg.waited = new(bool)
		attempt, cancel := context.WithTimeout(ctx, timeout)
		results, err := JoinAll(attempt, cfg)
		late := attempt.Err() != nil
		cancel()
		if err == nil || !late || !*cfg.waited || ctx.Err() != nil {
			return results, err
		}
		cfg.Note("this host has not joined yet, and keeps trying")
	}
}

func (w WaitConfig) isShortLived() bool { return fleet.IsShortLived(w.File.Shared().Node) }

// shortLivedName returns the name under which a role joins as a short-lived host. It creates the host
// key if there is none, so a repeated attempt gets the same name.
func shortLivedName(base string, f config.File) (string, error) {
	key, err := renewal.OpenHostKey(f.Shared().TLS.Files())
	if err != nil {
		return "", err
	}
	return fleet.ShortLivedName(base, identity.HostOf(key.PublicKey())), nil
}

// withSuffixOf returns joined if that is a short-lived name made from given. Otherwise it returns given.
func withSuffixOf(joined, given string) string {
	if fleet.IsShortLived(joined) && fleet.ShortLivedName(joined, "") == fleet.ShortLivedName(given, "") {
		return joined
	}
	return given
}

// noteLifetime warns if a permanent host is given a token for short-lived hosts. An error would keep a
// host from starting after its group has switched tokens.
func (cfg Config) noteLifetime(f config.File) {
	if name := f.Shared().Node; cfg.Token.ShortLived && !fleet.IsShortLived(name) {
		cfg.Note("warning: " + name + " has joined as a permanent host, and stays one. To make it short-lived, run '" +
			cfg.leaveCommand() + "', and join again")
	}
}
