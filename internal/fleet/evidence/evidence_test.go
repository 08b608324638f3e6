package evidence_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

func TestJudge(t *testing.T) {
	type of = evidence.Evidence
	const brief, lasting = evidence.Brief, evidence.Lasting
	for name, tt := range map[string]struct {
		evidence of
		want     evidence.Verdict
	}{
		"confirmed":                        {of{}, evidence.Serves},
		"its daemon restarts":              {of{Silence: evidence.SilenceOf(59 * time.Second)}, evidence.Serves},
		"its daemon stays away":            {of{Silence: evidence.SilenceOf(time.Minute)}, evidence.Reserve},
		"its disk is full":                 {of{Node: evidence.NodeUnwritable}, evidence.Reserve},
		"its node restarts":                {of{Node: evidence.NodeRestarting}, evidence.Reserve},
		"its node is dead":                 {of{Node: evidence.NodeDown}, evidence.Backup},
		"its host has expired":             {of{Node: evidence.NodeExpired, ShortLived: true}, evidence.LastResort},
		"a packet is lost":                 {of{Unreachable: 2 * time.Second}, evidence.Serves},
		"its host does not answer":         {of{Unreachable: 24 * time.Hour}, evidence.LastResort},
		"its short-lived host reboots":     {of{ShortLived: true, Unreachable: 59 * time.Second}, evidence.LastResort},
		"its short-lived host vanishes":    {of{ShortLived: true, Unreachable: time.Minute}, evidence.Gone},
		"its program restarts":             {of{Refused: 4 * time.Second}, evidence.Serves},
		"its port refuses the edge":        {of{Refused: 5 * time.Second}, evidence.LastResort},
		"its host refuses after a silence": {of{RefusedAfterSilence: true}, evidence.Gone},
		"it is from a checkpoint":          {of{Restored: true}, evidence.Kept},
		"its own host sees its port close": {of{Silence: brief, PortClosed: true}, evidence.Gone},
		"its source knows better":          {of{PortClosed: true, Terminating: true, Taken: true}, evidence.Serves},
		"it stops unseen":                  {of{Silence: brief, Terminating: true}, evidence.Gone},
		"another app takes its port":       {of{Silence: brief, Taken: true}, evidence.Gone},
		"its host has rebooted":            {of{BootOver: true}, evidence.Gone},
	} {
		if got := evidence.Judge(tt.evidence); got.Verdict() != tt.want {
			t.Errorf("%s: got verdict %d (%v), want %d", name, got.Verdict(), got, tt.want)
		}
	}
}

// So the node and the catalog can each judge their own evidence, and the worse verdict is that of all.
func TestTheEvidenceOfProbesCanBeJudgedAlone(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		seconds := func(name string) time.Duration {
			return time.Duration(rapid.IntRange(0, 70).Draw(t, name)) * time.Second
		}
		probes := evidence.Evidence{ShortLived: rapid.Bool().Draw(t, "short-lived"), Unreachable: seconds("unreachable"), Refused: seconds("refused")}
		region := evidence.Evidence{
			Silence:  evidence.Silence(rapid.IntRange(0, int(evidence.Lasting)).Draw(t, "silence")),
			Node:     evidence.Node(rapid.IntRange(0, int(evidence.NodeExpired)).Draw(t, "node")),
			Taken:    rapid.Bool().Draw(t, "taken"),
			BootOver: rapid.Bool().Draw(t, "boot"), Restored: rapid.Bool().Draw(t, "restored"), PortClosed: rapid.Bool().Draw(t, "closed"),
		}
		all := region
		all.ShortLived = probes.ShortLived
		all.Unreachable = probes.Unreachable
		all.Refused = probes.Refused
		want := max(evidence.Judge(region).Verdict(), evidence.Judge(probes).Verdict())
		if got := evidence.Judge(all); got.Verdict() != want {
			t.Fatalf("%+v: got verdict %d (%v), want %d", all, got.Verdict(), got, want)
		}
	})
}

func TestTheManualHasEachFindingWithItsVerdict(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/addresses.md")
	if err != nil {
		t.Fatal(err)
	}
	verdicts := map[evidence.Verdict]string{
		evidence.Reserve: "reserve", evidence.Backup: "backup", evidence.LastResort: "last resort", evidence.Kept: "kept", evidence.Gone: "nothing",
	}
	for f := evidence.None + 1; f <= evidence.Dead; f++ {
		if evidence.Named(f.Name()) != f {
			t.Errorf("the name %q does not lead back to its finding", f.Name())
		}
		_, row, _ := strings.Cut(string(page), "\n| `"+f.Name()+"` |")
		if cells := strings.Split(row, " | "); len(cells) < 2 || cells[1] != verdicts[f.Verdict()] {
			t.Errorf("the table has no row %s with the verdict %q", f.Name(), verdicts[f.Verdict()])
		}
	}
}
