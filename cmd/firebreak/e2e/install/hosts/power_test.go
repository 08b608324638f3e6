//go:build idle

package hosts

import (
	"net"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

// witness is a unit that records its starts and orderly stops.
const witness = `[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c 'echo start >>/root/life'
ExecStop=sh -c 'echo stop >>/root/life'
[Install]
WantedBy=multi-user.target
`

func TestAHostStopsItsUnitsInAShutdownButNotInACut(t *testing.T) {
	const bootID = "cat /proc/sys/kernel/random/boot_id"
	ctx := t.Context()
	h := hosttest.New(t, "one")
	must(t, h.Boot(ctx))
	must(t, h.Write(ctx, "/etc/systemd/system/witness.service", []byte(witness)))
	run(t, h, "systemctl enable --now witness nginx")
	before := run(t, h, bootID)

	must(t, h.Reboot(ctx))
	if run(t, h, bootID) == before {
		t.Error("the reboot kept the boot id")
	}

	must(t, h.Cut())
	h.Name = "two"
	h.IP = "10.77.0.254"
	must(t, h.Boot(ctx))
	if got := run(t, h, "echo $(hostname) $(cat life)"); got != "two start stop start start" {
		t.Errorf("the hostname and the unit's record are %q", got)
	}
	conn, err := net.DialTimeout("tcp", h.IP+":80", time.Minute)
	must(t, err)
	conn.Close()
}
