package process

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// clockFile is the environment's word for the file that says how far the clock
// of a process is off.
const clockFile = "CLOCK_OF_THIS_TEST"

// The host's clock of a region node reads the file anew each time it is asked.
const shiftedClock = `package region

import (
	"os"
	"strings"
	"time"
)

func shifted() time.Time {
	text, _ := os.ReadFile(os.Getenv("` + clockFile + `"))
	off, _ := time.ParseDuration(strings.TrimSpace(string(text)))
	return time.Now().Add(off)
}
`

// clockOverlay makes go build take region nodes whose clocks can be wrong.
// Certificates are judged by the real time all the same.
func clockOverlay(t *testing.T) string {
	t.Helper()
	region, err := filepath.Abs("../../../../region")
	if err != nil {
		t.Fatal(err)
	}
	config, err := os.ReadFile(filepath.Join(region, "config.go"))
	if err != nil {
		t.Fatal(err)
	}
	const now = "c.Now = time.Now\n"
	if strings.Count(string(config), now) != 1 {
		t.Fatalf("region/config.go does not say %q once", now)
	}
	dir := t.TempDir()
	replace := map[string]string{}
	for name, text := range map[string]string{
		"config.go": strings.Replace(string(config), now, "c.Now = shifted\n", 1), "shifted.go": shiftedClock,
	} {
		replace[filepath.Join(region, name)] = filepath.Join(dir, name)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	b, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	overlay := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(overlay, b, 0o600); err != nil {
		t.Fatal(err)
	}
	return overlay
}

// setClock puts the clock of a process off by d, also while it runs.
func (f *federation) setClock(process string, d time.Duration) {
	f.t.Helper()
	if err := os.WriteFile(f.path(process+".clock"), []byte(d.String()), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// A host without a battery boots in 1970, and another time a year ahead. Its node
// says so, and all that it writes is everywhere all the same; whoever writes a row
// next wins.
func TestNodeThatBootsWithAWrongClock(t *testing.T) {
	if testing.Short() {
		t.Skip("starts five processes, which compare their clocks every five seconds")
	}
	f := build(t, "-overlay", clockOverlay(t))
	f.startGlobals(1)
	f.setClock("iad-w1", -time.Duration(time.Now().Unix()-30)*time.Second)
	f.startRegion("iad", 4)
	at := func(worker string) []string {
		return append([]string{"--node", f.workers["iad/"+worker]}, f.as("ops")...)
	}
	schema := f.path("flags.sql")
	if err := os.WriteFile(schema, []byte("CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, v TEXT)"), 0o600); err != nil {
		t.Fatal(err)
	}
	f.step("the schema is applied", healed, func() error {
		if r := f.run(append([]string{"schema", "apply", schema}, at("w1")...)...); r.Code != 0 {
			return fmt.Errorf("%v", r)
		}
		return nil
	})
	set := func(worker, v string) {
		t.Helper()
		f.step(worker+" writes "+v, soon, func() error {
			r := f.run(append([]string{"exec", "INSERT INTO flags VALUES ('f', '" + v + "') ON CONFLICT DO UPDATE SET v = excluded.v"}, at(worker)...)...)
			if r.Code != 0 {
				return fmt.Errorf("%v", r)
			}
			return nil
		})
		for name, addr := range f.workers {
			f.step(name+" has "+v, soon, func() error {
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
			f.each("iad-w1", (*process).Kill)
			f.setClock("iad-w1", c.off)
			f.each("iad-w1", (*process).start)
		}
		f.publish("iad/w1", "web", fmt.Sprintf("m%d", i))
		f.step("its clock is known to be "+c.wrong, healed, func() error {
			if r := f.run(append([]string{"status"}, at("w1")...)...); !strings.Contains(r.Out+r.Err, c.wrong) {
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
	f.step("all nodes are equal", soon, f.equal)
}
