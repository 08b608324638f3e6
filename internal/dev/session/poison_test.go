//go:build integration

package session

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// A row on which every other node of a region fails is withheld by each of
// them alone. Where that ends processes, each ends three times and no more.
// The other region has no part in it, and a release shows the row. Requests would judge
// time, so TestAPoisonedRegionIsReseededWhileItServes has those.
func TestAPoisonedRowIsWithheldInItsRegionAlone(t *testing.T) {
	if testing.Short() {
		t.Skip("runs two fleets, one of processes that end six times")
	}
	t.Parallel()
	for name, processes := range map[string]bool{"in one process": false, "processes": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := small(t, filepath.Join(t.TempDir(), "dev"))
			s.Spec.Regions, s.Spec.Workers, s.Rate = []fleet.Region{"iad", "ams"}, 3, 20
			reason, ends := "panic", int64(0)
			if s.Processes = processes; processes {
				s.binary = nodeBinary(t)
				reason, ends = "crash", 6
			}
			fed := make(chan struct{})
			s.say = newProgress(&awaited{testWriter{t}, "press Ctrl-C to stop", sync.OnceFunc(func() { close(fed) })})
			ok := func() bool {
				select {
				case <-fed:
					return true
				default:
					return false
				}
			}
			during(t, s, ok, func() { poisonAndHeal(t, s, reason) })
			r := readReport(t, s.Report)
			v, iad, ams := r.Faults[0], r.Faults[0].Regions["iad"], r.Faults[0].Regions["ams"]
			if !v.OK || !slices.Equal(v.Touched, []fleet.Region{"iad"}) || v.Withholding != 2 {
				t.Errorf("%+v", v)
			}
			if iad.Restarts != ends || iad.Withheld != 2 || iad.Unasked != 0 {
				t.Errorf("iad: %+v, want %d ends", iad, ends)
			}
			if ams.Restarts+ams.Withheld+ams.Unasked+ams.Unexplained != 0 {
				t.Errorf("ams: %+v", ams)
			}
		})
	}
}

// awaited calls heard once a line with a text is written.
type awaited struct {
	testWriter
	text  string
	heard func()
}

func (w *awaited) Write(p []byte) (int, error) {
	if strings.Contains(string(p), w.text) {
		w.heard()
	}
	return w.testWriter.Write(p)
}

// poisonAndHeal does so from another terminal.
func poisonAndHeal(t *testing.T, s *session, reason string) {
	t.Helper()
	out := mustCtl(t, s, "poison", "region", "iad")
	for _, n := range []string{"iad-2", "iad-3"} {
		want := "withholds fleet_machines"
		at := slices.IndexFunc(strings.Split(out, "\n"), func(line string) bool {
			return strings.HasPrefix(line, "iad/"+n+" crashed") && strings.Contains(line, want) && strings.Contains(line, "("+reason+")") &&
				strings.HasSuffix(line, "--node iad/"+n)
		})
		if at < 0 {
			t.Errorf("nothing is said of %s: %s", n, out)
		}
	}
	if got := mustCtl(t, s, "status"); !strings.Contains(got, "active faults: [poison region iad]") {
		t.Errorf("status: %s", got)
	}
	if got := mustCtl(t, s, "heal"); !strings.Contains(got, "released 2 withheld records") {
		t.Errorf("heal: %s", got)
	}
}
