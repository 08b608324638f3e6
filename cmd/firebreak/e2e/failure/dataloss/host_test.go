//go:build integration

package dataloss

import (
	"bytes"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// host is a host that can suffer losses.
type host struct {
	*harness.Host
	f *fleet
}

// newHost returns an empty host at a new address. To use another address, set IP.
func (f *fleet) newHost(name string) *host {
	h := &host{f.AddHost(name), f}
	f.hosts[name] = h
	return h
}

// setUp runs an init or join command, and starts or restarts the roles that it names. It does not wait
// until they are ready: after a loss, that may take further commands.
func (h *host) setUp(args ...string) exectest.Result {
	h.f.t.Helper()
	r := h.Run(h.f.t, h.local(args)...)
	h.Start(h.f.t, harness.RolesIn(r.Out)...)
	return r
}

// rebuild runs init for a fleet that has lost its global nodes.
func (h *host) rebuild(flags ...string) exectest.Result {
	h.f.t.Helper()
	return h.setUp(append([]string{"init", "--fleet", "acme"}, flags...)...)
}

// local adds to a command what an installed host finds by itself.
func (h *host) local(args []string) []string {
	switch {
	case slices.Contains(args, "--dir"), slices.Contains(args, "--socket"), slices.Contains(args, "--node"):
		return args
	case args[0] == "init", args[0] == "join":
		return slices.Concat(args, h.Flags())
	}
	return slices.Concat(args, []string{"--socket", h.Socket()})
}

// ask calls a role of the host at a port, with the role's own certificate.
func (h *host) ask(role, port string, call client.Call) error {
	files := h.Files(role)
	settings := client.Settings{Node: net.JoinHostPort(h.IP, port), Cert: files.Cert, Key: files.Key, CA: files.CA}
	return client.Exactly(settings, harness.Patience).AskNode(h.f.t.Context(), role, call)
}

// rewrite replaces a pattern in a file.
func (h *host) rewrite(name, pattern, with string) {
	h.f.t.Helper()
	h.Write(h.f.t, name, regexp.MustCompile(pattern).ReplaceAllLiteralString(h.Read(name), with))
}

// wipe kills a role, and deletes its data directory. Configuration, keys and checkpoints stay.
func (h *host) wipe(role string) {
	h.f.t.Helper()
	h.Kill(role)
	h.AwaitChildren(h.f.t, role)
	harness.Check(h.f.t, os.RemoveAll(h.Path(role)))
}

// damage kills a role, and overwrites the files in its data directory, except the one that names its owner.
func (h *host) damage(role string) {
	h.f.t.Helper()
	h.Kill(role)
	h.AwaitChildren(h.f.t, role)
	harness.Check(h.f.t, filepath.WalkDir(h.Path(role), func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || d.Name() == installation.OwnerFile {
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
	h.KillAll()
	h.AwaitChildren(h.f.t, "region", "global")
	harness.Check(h.f.t, os.RemoveAll(h.Dir))
	delete(h.f.hosts, h.Name)
}
