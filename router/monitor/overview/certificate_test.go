package overview_test

import (
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func TestTheRunwayEndsWithTheFirstRunningProcessThatRenews(t *testing.T) {
	now := time.Date(2030, 5, 1, 0, 0, 0, 0, time.UTC)
	process := func(role, name string, days int, joined, answers bool) health.Process {
		ends := now.AddDate(0, 0, days).UnixMilli()
		return health.Process{Process: alarm.Process{Role: role, Name: name, CertificateEnds: ends, Joined: joined, Answers: answers}}
	}
	v := &health.View{At: now, Processes: []health.Process{process("global", "by-hand", 1, false, true)}}
	if r := overview.Summarize(v, "").Runway; r != nil {
		t.Errorf("without a joined process: %+v", r)
	}
	v.Processes = append(v.Processes,
		process("router", "off", 2, true, false), process("router", "r1", 70, true, true), process("edge", "e1", 55, true, true))
	const deadline = " for 55 days: the certificate of e1 expires first, at 2030-06-25T00:00:00Z."
	for _, want := range []string{"With all global nodes down, the fleet would keep running", "NO GLOBAL NODE ANSWERS. The fleet can keep running"} {
		if got := overview.Summarize(v, "").Runway.Text(now); got != want+deadline {
			t.Errorf("got %q, want %q", got, want+deadline)
		}
		v.Processes[0].Answers = false
	}
}
