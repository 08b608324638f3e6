package real

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
)

func TestAKilledProcessIsStartedAgainAndCounted(t *testing.T) {
	f := open(t, script(t, "exec sleep 600"))
	n := f.Plan().Of(devfleet.Region)[0]
	first := started(t, f, n)[0]
	f.listed.Store(true)
	if err := f.Kill(t.Context(), n); err != nil || !strings.Contains(first.err.Error(), "killed") {
		t.Fatalf("killed: %v, it ended with %v", err, first.err)
	}
	if down := f.Down(); !slices.Equal(down, []devfleet.Node{n}) || f.Ends(n) != 1 {
		t.Errorf("down %v, ended %d times", down, f.Ends(n))
	}
	if err := f.Kill(t.Context(), n); err != nil {
		t.Errorf("a second kill: %v", err)
	}
	byHand, err := net.Listen("tcp", n.GRPC)
	if err != nil {
		t.Fatal(err)
	}
	if down := f.Down(); len(down) != 0 {
		t.Errorf("down %v, which a person has started", down)
	}
	byHand.Close()
	runs := started(t, f, n)
	if second := runs[0]; len(runs) != 1 || second.pid == first.pid || len(f.Down()) != 0 || f.Ends(n) != 1 {
		t.Errorf("pid %d after %d, %d runs, down %v, ended %d times", second.pid, first.pid, len(runs), f.Down(), f.Ends(n))
	}
	if _, err := os.Stat(filepath.Join(f.paths.dir, "dev.json")); err != nil {
		t.Errorf("dev.json was not written again: %v", err)
	}
}

// Whoever asked a node to end may have gone before it did.
func TestANodeThatIsAboutToEndIsStartedAgainAfterItsEnd(t *testing.T) {
	f := open(t, script(t, `trap 'while [ ! -e "$5.end" ]; do sleep 0.02; done; exit 0' TERM; echo > "$5.ready"; while :; do sleep 0.02; done`))
	n := f.Plan().Of(devfleet.Region)[0]
	first := started(t, f, n)[0]
	file := filepath.Join(f.paths.node(n), "config.toml")
	await(t, "the child minds the signal", func() bool { _, err := os.Stat(file + ".ready"); return err == nil })
	gone, leave := context.WithCancel(t.Context())
	leave()
	if err := f.Stop(gone, n); err == nil || !slices.Equal(f.Down(), []devfleet.Node{n}) {
		t.Fatalf("stopped: %v, down %v", err, f.Down())
	}
	if err := os.WriteFile(file+".end", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if second := started(t, f, n)[0]; !first.isOver() || second == first || len(f.Down()) != 0 {
		t.Errorf("the first is over: %v; down %v", first.isOver(), f.Down())
	}
	if err := os.WriteFile(file+".end", nil, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestAPausedProcessStandsStill(t *testing.T) {
	f := open(t, script(t, "exec sleep 600"))
	n := f.Plan().Of(devfleet.Region)[0]
	pid := started(t, f, n)[0].pid
	stands := func() bool {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		return err == nil && strings.Contains(string(b), ") T ")
	}
	for _, on := range []bool{true, false} {
		if err := f.Pause(n, on); err != nil {
			t.Fatal(err)
		}
		await(t, fmt.Sprintf("it stands still: %v", on), func() bool { return stands() == on })
	}
}
