//go:build integration

package check

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// The test runs itself as a daemon with an ambient capability, and as root.
func TestCommandInheritsNoCapability(t *testing.T) {
	const keyVariable = "CHECK_TEST_KEY"
	if key := os.Getenv(keyVariable); key != "" {
		none := `[ "$(grep -cE '^Cap(Inh|Prm|Eff|Amb):.0+$' /proc/self/status)" = 4 ]`
		expect(t, Check{Kind: Command, Command: none}, documentation, Passing, "exit status 0")
		expect(t, Check{Kind: Command, Command: "cat " + key}, documentation, Failing, "exit status 1")
		if _, err := os.ReadFile(key); err != nil {
			t.Errorf("the daemon has lost its capability: %v", err)
		}
		return
	}
	need.Root(t, "give a capability to another user")
	key := filepath.Join(t.TempDir(), "region.key")
	if err := os.WriteFile(key, nil, 0); err != nil {
		t.Fatal(err)
	}
	for _, id := range []uint32{65534, 0} {
		daemon := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$")
		daemon.Env = append(os.Environ(), keyVariable+"="+key)
		daemon.SysProcAttr = &syscall.SysProcAttr{
			Credential: &syscall.Credential{Uid: id, Gid: id}, AmbientCaps: []uintptr{unix.CAP_DAC_OVERRIDE},
		}
		if out, err := daemon.CombinedOutput(); err != nil {
			t.Errorf("as user %d: %v\n%s", id, err, out)
		}
	}
}
