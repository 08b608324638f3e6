package canarykeeper

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/router/follow"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

func holdOf(id fleet.MachineID) gate.Hold {
	return gate.Hold{Region: "iad", App: "web", Key: follow.Key{Worker: "w1", ID: id}, Proxies: []string{"p1", "p2"}, Waits: true}
}

func commandsOf(a alarm.Finding) (out []string) {
	for _, s := range alarm.New(a.Cause, []string{"r1"}, a.Args).Steps {
		if s.Line() != "" {
			out = append(out, s.Line())
		}
	}
	return out
}

// A worker chooses the id of its machine, and the page offers the commands of an alarm.
func TestAMachineIDIsNoCommandOfTheAlarm(t *testing.T) {
	const id = "{app} firebreak canary deny ams/other "
	a := holdAlarm([]gate.Hold{holdOf(id)}, time.Time{})
	want := []string{"firebreak canary deny iad/w1 --machine '" + id + "'", "firebreak canary release iad/w1 --machine '" + id + "'"}
	if got := commandsOf(a); !slices.Equal(got, want) || !strings.Contains(a.Text, id) || !strings.Contains(a.Text, "p1 and p2") {
		t.Errorf("alarm %q offers %q", a.Text, got)
	}
}

func TestAnAlarmSaysIfTheProxiesAtHomeHaveTheChange(t *testing.T) {
	for _, atHome := range []bool{false, true} {
		h := holdOf("m1")
		h.AtHome = atHome
		if a := holdAlarm([]gate.Hold{h}, time.Time{}); strings.Contains(a.Text, "whose home is iad load its changes") != atHome {
			t.Errorf("at home %t: %s", atHome, a.Text)
		}
	}
}

func TestAnAlarmBlamesNoneOfSeveralMachines(t *testing.T) {
	a := holdAlarm([]gate.Hold{holdOf("m1"), holdOf("m2")}, time.Time{})
	if got := commandsOf(a); !slices.Equal(got, []string{"firebreak canary list"}) || strings.Contains(a.Text, "m1") {
		t.Errorf("alarm %q offers %q", a.Text, got)
	}
}

func TestADamagedFileOfHoldsIsAWarningForAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := statefile.File{Path: filepath.Join(t.TempDir(), "holds.json")}
		start := func() *Keeper {
			h := hub.New(hub.Config{Now: func() instant.Instant { return instant.Instant{} }})
			k := NewKeeper(Config{Hub: h, Start: time.Now(), Logger: slog.New(slog.DiscardHandler)})
			k.OpenFile(file)
			return k
		}
		if got := start().Warnings(); len(got) > 0 {
			t.Errorf("without a file: %v", got)
		}
		if err := os.WriteFile(file.Path, []byte("[{"), 0o600); err != nil {
			t.Fatal(err)
		}
		k := start()
		if got := k.Warnings(); len(got) != 1 || !strings.Contains(got[0].Text, file.Path) {
			t.Errorf("with a damaged file: %v", got)
		}
		time.Sleep(holdsLostFor)
		if got := k.Warnings(); len(got) > 0 {
			t.Errorf("an hour later: %v", got)
		}
	})
}
