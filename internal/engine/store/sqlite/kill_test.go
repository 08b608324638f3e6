//go:build integration

package sqlite_test

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

// kills returns how often a writing process is killed, with each durability.
func kills() int {
	if testing.Short() {
		return 3
	}
	return 20
}

// acknowledged is what killed processes said.
type acknowledged struct {
	rows    map[string]bool            // own rows that must be there
	gone    map[string]bool            // and those that must not
	last    map[string]bool            // the last row of each start, which the next write may have deleted
	heads   map[string]record.Sequence // by start, of both nodes
	starts  map[string]int             // the process that wrote under a start
	current int
	latest  string // own row
}

func (a *acknowledged) hear(t *testing.T, line string) {
	what, at, ok := strings.Cut(line[1:], " ")
	if !ok {
		return // cut off by the kill
	}
	if line[0] == '=' {
		at = what
	}
	writer, version, _ := strings.Cut(at, "@")
	var v record.Sequence
	if _, err := fmt.Sscan(version, &v); err != nil {
		t.Fatalf("%q: %v", line, err)
	}
	a.heads[writer] = max(a.heads[writer], v)
	if start, used := a.starts[writer]; used && start != a.current {
		t.Errorf("processes %d and %d both wrote as %s", start, a.current, writer)
	}
	a.starts[writer] = a.current
	switch line[0] {
	case '-':
		delete(a.rows, what)
		a.gone[what] = true
	case '+':
		a.rows[what], a.latest = true, what
	}
}

// killOnce runs a writing process and kills it at a random moment.
func (a *acknowledged) killOnce(t *testing.T, path string, random *rand.Rand, env ...string) {
	t.Helper()
	child := exec.Command(os.Args[0])
	child.Env = append(append(os.Environ(), childPath+"="+path, childKind+"=write"), env...)
	child.Stderr = os.Stderr
	out, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	a.current++
	lines, after := bufio.NewScanner(out), random.IntN(30)
	for n := 0; lines.Scan(); n++ { // lines on their way when it is killed still count
		a.hear(t, lines.Text())
		if n == after {
			delay := time.Duration(random.IntN(2000)) * time.Microsecond
			time.AfterFunc(delay, func() { _ = child.Process.Kill() })
		}
	}
	a.last[a.latest] = true
	_ = child.Wait()
	if state := child.ProcessState; state.Exited() {
		t.Fatalf("start %d ended by itself: %v", a.current, state)
	}
}

func TestAcknowledgedWritesSurviveKill(t *testing.T) {
	for name, env := range map[string][]string{"fsync": nil, "os": {childSync + "=1"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			seed := seeded.First(t)
			random := rand.New(rand.NewPCG(seed, 1))
			t.Logf("seed %d", seed)
			path := filepath.Join(t.TempDir(), "node.db")
			a := &acknowledged{rows: map[string]bool{}, gone: map[string]bool{}, last: map[string]bool{}, starts: map[string]int{}, heads: map[string]record.Sequence{}}
			for range kills() {
				a.killOnce(t, path, random, env...)
			}
			a.check(t, path)
		})
	}
}

func (a *acknowledged) check(t *testing.T, path string) {
	t.Helper()
	if len(a.rows) < a.current {
		t.Fatalf("only %d rows were acknowledged in %d starts", len(a.rows), a.current)
	}
	db := openAt(t, path, sqlite.Config{})
	have := map[string]bool{}
	for _, r := range query(t, db, "SELECT id FROM machines WHERE worker = 'w1'") {
		have[r[0].Data] = true
	}
	for id := range a.rows {
		if !have[id] && !a.last[id] {
			t.Errorf("acknowledged row %s is gone", id)
		}
	}
	for id := range a.gone {
		if have[id] {
			t.Errorf("row %s is there, and its delete was acknowledged", id)
		}
	}
	got := map[string]record.Sequence{}
	for w, v := range db.Received().Shared {
		got[w.String()] = v
	}
	for w, acked := range a.heads {
		if got[w] < acked {
			t.Errorf("%s: received up to %d, and %d was acknowledged", w, got[w], acked)
		}
	}
	if got := db.At("w2"); got.Sequence < a.heads[got.Incarnation.String()] {
		t.Errorf("the peer is at %v", got)
	}
	if n := len(query(t, db, "SELECT 1 FROM notes WHERE id <> 'w2'")); n < len(a.rows)+len(a.gone) {
		t.Errorf("%d shared rows for %d acknowledged ones", n, len(a.rows)+len(a.gone))
	}
	sound(t, db)
	wantSound(t, path)
}
