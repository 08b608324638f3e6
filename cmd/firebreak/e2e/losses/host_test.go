//go:build integration

package losses

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/loopback"
	layout "github.com/firebreak-dev/firebreak/internal/ops/host"
)

// host has an address of its own, and all its files in one directory.
type host struct {
	f             *fleet
	name, dir, ip string
	running       map[string]*exectest.Process // by role
}

// newHost returns an empty host at a new address. To use another address, set ip.
func (f *fleet) newHost(name string) *host {
	h := &host{f: f, name: name, dir: filepath.Join(f.dir, name), ip: loopback.Host(), running: map[string]*exectest.Process{}}
	f.hosts[name] = h
	f.t.Cleanup(func() {
		for role, p := range h.running {
			p.Kill()
			if f.t.Failed() {
				f.t.Logf("%s %s:%s", role, name, p.Tail())
			}
		}
	})
	return h
}

func (h *host) path(name string) string { return filepath.Join(h.dir, name) }

func (h *host) socket() string { return h.path("region.sock") }

// init runs that command, and starts the roles that it names.
func (h *host) init(flags ...string) exectest.Result {
	h.f.t.Helper()
	return h.join(append([]string{"init", "--fleet", "acme"}, flags...)...)
}

// join runs a join command, and starts or restarts the roles that it names.
func (h *host) join(args ...string) exectest.Result {
	h.f.t.Helper()
	r := h.f.must(h.local(args)...)
	for line := range strings.Lines(r.Out) {
		if _, rest, ok := strings.Cut(line, "firebreak run --role "); ok {
			h.start(strings.Fields(rest)[0])
		}
	}
	return r
}

// local adds to a command what an installed host finds by itself.
func (h *host) local(args []string) []string {
	switch {
	case slices.Contains(args, "--dir"), slices.Contains(args, "--socket"), slices.Contains(args, "--node"):
		return args
	case args[0] == "init", args[0] == "join":
		return slices.Concat(args, []string{"--dir", h.dir, "--name", h.name, "--address", h.ip})
	}
	return slices.Concat(args, []string{"--socket", h.socket()})
}

// start starts a role, and waits until it has its data directory. If the role runs, it is stopped first.
func (h *host) start(role string) {
	h.f.t.Helper()
	h.stop(role)
	p := &exectest.Process{Log: h.dir + "-" + role + ".log"}
	h.f.check(p.Start(h.f.command("run", "--role", role, "-c", h.path(role+".toml"))))
	h.running[role] = p
	exectest.Poll{Within: poll.Within, Every: poll.Every / 20}.Until(h.f.t, "start "+role+" on "+h.name, func() error {
		if !layout.InUse(h.path(role)) {
			return os.ErrProcessDone
		}
		return nil
	})
}

// stop shuts a role down, unless it is down.
func (h *host) stop(role string) {
	if p := h.running[role]; p != nil {
		_ = p.Signal(syscall.SIGTERM) // fails if it has exited
		p.Wait(poll.Within)
		delete(h.running, role)
	}
}

// kill ends a role with SIGKILL, unless it is down.
func (h *host) kill(role string) {
	if p := h.running[role]; p != nil {
		p.Kill()
		delete(h.running, role)
	}
}

// wipe kills a role, and deletes its data directory. Configuration, keys and checkpoints stay.
func (h *host) wipe(role string) {
	h.f.t.Helper()
	h.kill(role)
	h.f.check(os.RemoveAll(h.path(role)))
}

// damage kills a role, and overwrites the files in its data directory, except the one that names its owner.
func (h *host) damage(role string) {
	h.f.t.Helper()
	h.kill(role)
	h.f.check(filepath.WalkDir(h.path(role), func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || d.Name() == layout.OwnerFile {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		return os.WriteFile(path, bytes.Repeat([]byte{0xa5}, int(info.Size())), 0o600)
	}))
}

// lose kills all roles, and deletes all files of the host.
func (h *host) lose() {
	h.f.t.Helper()
	for role := range h.running {
		h.kill(role)
	}
	h.f.check(os.RemoveAll(h.dir))
	delete(h.f.hosts, h.name)
}
