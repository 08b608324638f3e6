//go:build integration

package process

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/run"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

// clockFile is the variable that names a file with the offset of a process's clock.
const clockFile = "CLOCK_OF_THIS_TEST"

// TestMain lets the test binary stand in for the program, as a node whose clock can be wrong.
func TestMain(m *testing.M) {
	file := os.Getenv(clockFile)
	if file == "" {
		os.Setenv("FIREBREAK_DEV", "no-dev") // so that commands never use this host's dev or node
		os.Exit(m.Run())
	}
	node := run.CommandWithClock("test", func() time.Time {
		text, _ := os.ReadFile(file) // without a file the clock is right
		offset, _ := time.ParseDuration(string(text))
		return time.Now().Add(offset)
	})
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	os.Exit(cli.Main(ctx, cli.Config{Args: os.Args[1:], Out: os.Stdout, Err: os.Stderr, Extra: []*cobra.Command{node}}))
}

// setClock puts the clock of a process off by d, also while it runs.
func (f *fleet) setClock(process string, d time.Duration) {
	f.t.Helper()
	if err := os.WriteFile(f.path(process+".clock"), []byte(d.String()), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// A host without a battery boots in 1970, and another time a year ahead. Its node
// says so, and all that it writes is everywhere all the same; whoever writes a row
// next wins.
func TestNodeThatBootsWithAWrongClock(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	var err error
	f.Program, err = os.Executable()
	harness.Check(t, err)
	f.startGlobals(1)
	f.setClock("iad-w1", -time.Duration(time.Now().Unix()-30)*time.Second)
	f.startRegion("iad", 4)
	schema := f.path("flags.sql")
	if err := os.WriteFile(schema, []byte("CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, v TEXT)"), 0o600); err != nil {
		t.Fatal(err)
	}
	f.mustAt("iad/w1", "schema", "apply", schema)
	set := func(worker, v string) {
		t.Helper()
		f.mustAt("iad/"+worker, "exec", "INSERT INTO flags VALUES ('f', '"+v+"') ON CONFLICT DO UPDATE SET v = excluded.v")
		for name, addr := range f.workers {
			f.step(name+" has "+v, func() error {
				r := f.run(append([]string{"query", "SELECT v FROM flags", "-o", "json", "--node", addr}, f.as("ops")...)...)
				if !strings.Contains(r.Out, `"`+v+`"`) {
					return fmt.Errorf("%v", r)
				}
				return nil
			})
		}
	}
	for i, c := range []struct {
		off   time.Duration
		wrong string
	}{{0, "behind the median of 3 peers"}, {365 * 24 * time.Hour, "ahead of the median of 3 peers"}} {
		if c.off != 0 {
			f.each("iad-w1", (*process).KillAll)
			f.setClock("iad-w1", c.off)
			f.each("iad-w1", (*process).start)
		}
		f.publish("iad/w1", "web", fmt.Sprintf("m%d", i))
		f.step("its clock is known to be "+c.wrong, func() error {
			if r := f.run(append([]string{"status"}, f.at("iad/w1")...)...); !strings.Contains(r.Out+r.Err, c.wrong) {
				return fmt.Errorf("%v", r)
			}
			return nil
		})
		set("w1", fmt.Sprint("wrong", i))
		set("w2", fmt.Sprint("right", i))
	}
	f.setClock("iad-w1", 0)
	f.each("iad-w1", func(p *process) { p.stop(); p.start() })
	f.publish("iad/w1", "web", "m9") // by a boot above that of the year ahead
	set("w1", "again")
	f.step("all nodes are equal", f.equal)
}
