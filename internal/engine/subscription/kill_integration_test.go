//go:build integration

package subscription_test

import (
	"os/exec"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// unitProc runs a command with /proc as a service with ProcSubset=pid and
// ProtectProc=invisible sees it.
const unitProc = `mount --make-rprivate / && mount -t proc -o subset=pid,hidepid=invisible proc /proc && exec "$0" "$@"`

// The same holds with the settings of the systemd unit.
func TestIdsNeverRepeatAfterAKillUnderTheUnit(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts processes")
	}
	under := func(program string, args ...string) *exec.Cmd {
		return exec.Command("unshare", append([]string{"--mount", "--pid", "--fork", "--kill-child", "sh", "-c", unitProc, program}, args...)...)
	}
	if out, err := under("true").CombinedOutput(); err != nil {
		need.Missing(t, "the privilege to mount /proc: %v: %s", err, out)
	}
	idsNeverRepeat(t, under)
}
