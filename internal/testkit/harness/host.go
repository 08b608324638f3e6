package harness

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
)

// Host has an address of its own, and all its files in one directory. A test may change the
// exported fields. That affects the commands and processes that start afterwards.
type Host struct {
	Name    string
	IP      string
	Dir     string   // the --dir of init and join
	Home    string   // has the contexts of the host's user; at first all hosts share one
	Program string   // firebreak
	Env     []string // further variables; commands inherit only PATH
	Wrapper []string // words before each command, such as nice

	fleet     *Fleet
	namespace Namespace                    // nil on loopback
	processes map[string]*exectest.Process // by role or name, also those that have ended
	lifelines map[string]*os.File          // by role; see AwaitChildren
}

// Path returns the path of a file of the host.
func (h *Host) Path(name string) string { return filepath.Join(h.Dir, name) }

// Socket returns the path of the region node's socket.
func (h *Host) Socket() string { return h.Path("region.sock") }

// Files returns the certificate files that init or join has written for a role.
func (h *Host) Files(role string) identity.Files {
	base := h.Path("tls/" + role)
	return identity.Files{Cert: base + ".pem", Key: base + ".key", CA: base + "-ca.pem"}
}

// Read returns the text of a file of the host. A missing file is empty.
func (h *Host) Read(name string) string {
	text, _ := os.ReadFile(h.Path(name)) // callers wait for files that do not exist yet
	return string(text)
}

// Write writes a file of the host, and returns its path. No reader sees it half written.
func (h *Host) Write(t testing.TB, name, text string) string {
	t.Helper()
	path := h.Path(name)
	Check(t, os.MkdirAll(filepath.Dir(path), 0o700))
	Check(t, os.WriteFile(h.Path(".new"), []byte(text), 0o600))
	Check(t, os.Rename(h.Path(".new"), path))
	return path
}

// Exec returns a command that runs any program on the host.
func (h *Host) Exec(words ...string) *exec.Cmd {
	words = slices.Concat(h.Wrapper, words)
	cmd := exec.Command(words[0], words[1:]...)
	if h.namespace != nil {
		cmd = h.namespace.Command(words...)
	}
	cmd.Dir = h.fleet.Dir
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "XDG_CONFIG_HOME=" + h.Home, "XDG_STATE_HOME=" + h.Home}, h.Env...)
	return cmd
}

// Command returns a command that runs firebreak on the host.
func (h *Host) Command(args ...string) *exec.Cmd {
	return h.Exec(append([]string{h.Program}, args...)...)
}

// Try runs firebreak once, and returns whatever came of it.
func (h *Host) Try(t testing.TB, args ...string) exectest.Result {
	t.Helper()
	return exectest.Run(t, h.Command(args...))
}

// Run runs firebreak once, and fails the test unless it succeeds.
func (h *Host) Run(t testing.TB, args ...string) exectest.Result {
	t.Helper()
	r := h.Try(t, args...)
	if r.Code != 0 {
		t.Fatalf("%s: firebreak %.200s: %v", h.Name, strings.Join(args, " "), r)
	}
	return r
}

// Dial connects from the host.
func (h *Host) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if h.namespace != nil {
		return h.namespace.Dial(ctx, network, address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// Listen opens a TCP port of the host.
func (h *Host) Listen(address string) (net.Listener, error) {
	if h.namespace != nil {
		return h.namespace.Listen(address)
	}
	return net.Listen("tcp", address)
}
