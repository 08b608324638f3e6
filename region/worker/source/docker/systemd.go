package docker

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

const (
	systemdWithin = 2 * time.Second // for one answer
	awaitEvery    = time.Second     // each look runs systemctl
	awaitFor      = 8 * time.Second // the daemon gives Watch 10 seconds to begin
)

var errStopped = errors.New("docker.service is not active, and Firebreak never starts it: " +
	"run 'systemctl start docker', or 'systemctl enable --now docker' to start it at each boot too")

// activation keeps the source from starting Docker. After "systemctl stop docker", systemd still
// listens on docker.socket, and any connection starts Docker again. So does a connection that
// arrives while Docker stops its containers, because it waits in the socket's queue. Docker's pid
// file still exists then, so only systemd can tell whether it is safe to connect.
//
// Podman relies on socket activation, and its units have other names. An activation is safe for
// concurrent use.
type activation struct {
	socket  string                                // the path that the source connects to
	show    func(context.Context) (string, error) // see showUnits
	stopped atomic.Bool                           // the last verdict
}

// allow returns errStopped if a connection would start Docker. If systemd does not answer, the last
// verdict stays. So it allows every connection on a host without systemd, and in a container.
func (a *activation) allow(ctx context.Context) error {
	if units, err := a.show(ctx); err == nil {
		a.stopped.Store(wouldStart(units, a.socket))
	}
	if a.stopped.Load() {
		return errStopped
	}
	return nil
}

// await waits for a while for Docker to start, if an earlier call of allow found it stopped. The
// first failure is thus reported at once, and Docker's return is noticed soon.
func (a *activation) await(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, awaitFor)
	defer cancel()
	for a.stopped.Load() && a.allow(ctx) != nil {
		if backoff.Wait(ctx, awaitEvery) != nil {
			return
		}
	}
}

// showUnits returns the properties of docker.socket, an empty line, and those of docker.service.
// It needs no privilege, but the system's D-Bus.
func showUnits(ctx context.Context) (string, error) {
	if _, err := os.Stat("/run/systemd/system"); err != nil { // as in sd_booted(3)
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, systemdWithin)
	defer cancel()
	cmd := exec.CommandContext(ctx, "systemctl", "show", "--property=ActiveState,Listen", "docker.socket", "docker.service")
	cmd.Env = []string{} // with NOTIFY_SOCKET, systemctl would report its exit as the daemon's
	out, err := cmd.Output()
	return string(out), err
}

// wouldStart reports whether systemd listens on the socket for a Docker that does not run.
func wouldStart(units, socket string) bool {
	socketUnit, serviceUnit, ok := strings.Cut(units, "\n\n")
	if !ok || !active(socketUnit) || active(serviceUnit) {
		return false
	}
	return slices.ContainsFunc(property(socketUnit, "Listen"), func(listen string) bool {
		return leadsTo(socket, strings.TrimSuffix(listen, " (Stream)"))
	})
}

func active(unit string) bool {
	return slices.ContainsFunc(property(unit, "ActiveState"), func(state string) bool {
		return state == "active" || state == "reloading" || state == "refreshing"
	})
}

func property(unit, name string) (values []string) {
	for line := range strings.SplitSeq(unit, "\n") {
		if value, ok := strings.CutPrefix(line, name+"="); ok {
			values = append(values, value)
		}
	}
	return values
}

// leadsTo reports whether path, or the target of that link, is the file. A link at the file's own
// path does not count: the package podman-docker puts one to Podman's socket there.
func leadsTo(path, file string) bool {
	target, err := os.Stat(path)
	if err != nil {
		return false
	}
	info, err := os.Lstat(file)
	return err == nil && os.SameFile(target, info)
}
