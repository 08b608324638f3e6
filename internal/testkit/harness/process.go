package harness

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
)

// Process returns the process of a role, or one that Launch has named. It need not have run yet.
func (h *Host) Process(name string) *exectest.Process {
	if h.processes[name] == nil {
		return &exectest.Process{Log: h.Dir + "-" + name + ".log"} // outside Dir, which a test may destroy
	}
	return h.processes[name]
}

// Launch starts a command as a process of the host, and does not wait for it. It first stops an
// earlier process of that name.
func (h *Host) Launch(t testing.TB, name string, cmd *exec.Cmd) *exectest.Process {
	t.Helper()
	h.Stop(name)
	p := h.Process(name)
	h.processes[name] = p
	if name == "region" || name == "global" {
		lifeline, inherited, err := os.Pipe()
		Check(t, err)
		defer inherited.Close()
		cmd.ExtraFiles = append(cmd.ExtraFiles, inherited)
		if earlier := h.lifelines[name]; earlier != nil {
			_ = earlier.Close()
		}
		h.lifelines[name] = lifeline
	}
	Check(t, p.Start(cmd))
	return p
}

// AwaitChildren waits until the children of killed roles have ended. A node's child finishes its
// checkpoint after the node's death, so call this before deleting the node's files. The node and its
// children inherit one end of a pipe, which closes when the last of them ends.
func (h *Host) AwaitChildren(t testing.TB, roles ...string) {
	t.Helper()
	for _, role := range roles {
		lifeline := h.lifelines[role]
		if lifeline == nil {
			continue
		}
		delete(h.lifelines, role)
		Check(t, lifeline.SetReadDeadline(time.Now().Add(Patience)))
		if _, err := io.Copy(io.Discard, lifeline); err != nil {
			t.Errorf("a child of %s on %s does not end: %v", role, h.Name, err)
		}
		_ = lifeline.Close()
	}
}

// RoleCommand returns the command of a role's unit.
func (h *Host) RoleCommand(role string) *exec.Cmd {
	return h.Command("run", "--role", role, "-c", h.Path(role+".toml"))
}

// Start starts or restarts roles, and waits until each answers at its admin port. They may not be ready.
func (h *Host) Start(t testing.TB, roles ...string) {
	t.Helper()
	for _, role := range roles {
		h.Launch(t, role, h.RoleCommand(role))
		h.awaitAdmin(t, role, "/livez")
	}
}

// AwaitReady waits until roles say that they are ready.
func (h *Host) AwaitReady(t testing.TB, roles ...string) {
	t.Helper()
	for _, role := range roles {
		h.awaitAdmin(t, role, "/readyz")
	}
}

func (h *Host) awaitAdmin(t testing.TB, role, path string) {
	t.Helper()
	Await(t, fmt.Sprintf("%s of %s on %s", path, role, h.Name), func() error {
		h.checkRunning(t, role)
		_, err := h.Admin(role, path)
		return err
	})
}

// checkRunning spares the test a long wait for a process that has ended.
func (h *Host) checkRunning(t testing.TB, name string) {
	t.Helper()
	if p := h.Process(name); !p.Running() {
		t.Fatalf("%s on %s does not run:%s", name, h.Name, p.Tail())
	}
}

// Admin gets a page from the admin port of a role. Any status but 200 is an error.
func (h *Host) Admin(role, path string) (string, error) {
	file, err := config.Load(config.Role(role), h.Path(role+".toml"))
	if err != nil {
		return "", err
	}
	client := http.Client{Timeout: Patience, Transport: &http.Transport{DialContext: h.Dial, DisableKeepAlives: true}}
	response, err := client.Get("http://" + file.Shared().Admin + path)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}

// Log returns what a process has logged in all its starts.
func (h *Host) Log(name string) string {
	text, _ := os.ReadFile(h.Process(name).Log) // there is none if the process never ran
	return string(text)
}

// AwaitLog waits until a process has logged a text.
func (h *Host) AwaitLog(t testing.TB, name, text string) {
	t.Helper()
	Await(t, fmt.Sprintf("%s on %s logs %q", name, h.Name, text), func() error {
		if !strings.Contains(h.Log(name), text) {
			return fmt.Errorf("its log ends with:%s", h.Process(name).Tail())
		}
		return nil
	})
}

// Stop shuts a process down as systemd does, and returns its exit code. That is 0 if it was down.
func (h *Host) Stop(name string) int {
	p := h.Process(name)
	if !p.Running() {
		p.Kill() // collects one that has ended by itself
		return 0
	}
	_ = p.Signal(syscall.SIGTERM) // fails if it has just ended
	return p.Wait(Patience)
}

// Kill ends processes with SIGKILL, unless they are down.
func (h *Host) Kill(names ...string) {
	for _, name := range names {
		h.Process(name).Kill()
	}
}

// KillAll ends all processes of the host, as a power cut does.
func (h *Host) KillAll() {
	for _, p := range h.processes {
		p.Kill()
	}
}
