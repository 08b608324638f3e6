package trace_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/zeebo/xxh3"
	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/dev/load/trace"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

const day = trace.Time(24 * 3600 * 1e9)

// live reports whether a machine counts at t, by the definition.
func live(m trace.Machine, t trace.Time) bool { return m.Create <= t && t < m.Delete }

// countApps returns how many machines each app has at t.
func countApps(machines []trace.Machine, t trace.Time) map[fleet.App]int {
	out := map[fleet.App]int{}
	for _, m := range machines {
		if live(m, t) {
			out[m.App]++
		}
	}
	return out
}

// play applies events as a replay does and counts what is left.
func play(events []trace.Event) map[fleet.App]int {
	running := map[*trace.Machine]bool{}
	for _, e := range events {
		running[e.Machine] = !e.Gone
	}
	out := map[fleet.App]int{}
	for m, runs := range running {
		if runs {
			out[m.App]++
		}
	}
	return out
}

func TestAReplayEndsAtTheDefinition(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		machines := generate(shape{
			Seed:     rapid.Uint64().Draw(t, "seed"),
			Machines: rapid.IntRange(1, 300).Draw(t, "machines"),
			Apps:     rapid.IntRange(1, 20).Draw(t, "apps"),
			Span:     30 * day,
		})
		until := trace.Time(rapid.Int64Range(0, 31).Draw(t, "until day")) * day
		if rapid.Bool().Draw(t, "at an event") {
			if m := machines[rapid.IntRange(0, len(machines)-1).Draw(t, "machine")]; m.Delete != trace.Never {
				until = m.Delete
			}
		}
		if diff := cmp.Diff(countApps(machines, until), play(trace.Events(machines, until)), cmpopts.EquateEmpty()); diff != "" {
			t.Fatalf("live at %d (-definition +replay):\n%s", until, diff)
		}
	})
}

func TestEventsAreInTheirOrderUpToAndAtTheEnd(t *testing.T) {
	for _, c := range []struct {
		name     string
		machines []trace.Machine
		until    trace.Time
		want     string
	}{
		{"equal times: first the start, then the end", []trace.Machine{{ID: "x", Create: 1, Delete: 7}, {ID: "a", Create: 7, Delete: 7}}, trace.Never, "1+x 7-x 7+a 7-a"},
		{"at the very moment", []trace.Machine{{ID: "a", Create: 7, Delete: 8}, {ID: "b", Create: 3, Delete: 7}, {ID: "c", Create: 8, Delete: 9}}, 7, "3+b 7+a 7-b"},
		{"from before", []trace.Machine{{ID: "a", Create: 2, Delete: trace.Never}, {ID: "b", Create: trace.Before, Delete: 1}}, 7, "-9223372036854775808+b 1-b 2+a"},
	} {
		var got []string
		for _, e := range trace.Events(c.machines, c.until) {
			sign := "+"
			if e.Gone {
				sign = "-"
			}
			got = append(got, fmt.Sprint(int64(e.At))+sign+string(e.ID))
		}
		if diff := cmp.Diff(c.want, strings.Join(got, " ")); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}

func TestPlaceIsXXH3ModuloTheWorkers(t *testing.T) {
	// The value of xxh3_64("instance_0") is fixed by the algorithm's reference.
	for _, id := range []fleet.MachineID{"a", "instance_0", "machine_77"} {
		for n := 1; n < 12; n++ {
			if got, want := trace.Place(id, n), int(xxh3.Hash([]byte(id))%uint64(n)); got != want {
				t.Errorf("Place(%q, %d) = %d, want %d", id, n, got, want)
			}
		}
	}
	if got := xxh3.HashString(""); got != 0x2d06800538d394c2 { // XXH3_64bits of the empty string, seed 0
		t.Errorf("xxh3_64 of the empty string is %#x", got)
	}
}

func TestParseColumns(t *testing.T) {
	got, err := trace.ParseColumns("delete=d,id=instance_sn,app=app_name")
	want := trace.Columns{ID: "instance_sn", App: "app_name", Create: "create", Delete: "d"}
	if err != nil || got != want {
		t.Errorf("got %+v, %v", got, err)
	}
	_, err = trace.ParseColumns("id=a,id=b,when=c,app=,delete")
	for _, want := range []string{"id is given twice", `unknown name "when"`, `"app="`, `"delete"`} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v does not say %s", err, want)
		}
	}
}

func TestGeneratedTracesHaveTheShapeOfAFleet(t *testing.T) {
	cfg := shape{Seed: 7, Machines: 4000, Apps: 60, Span: 30 * day}
	machines := generate(cfg)
	if diff := cmp.Diff(machines, generate(cfg)); diff != "" {
		t.Fatalf("one seed gave two traces:\n%s", diff)
	}
	var before, outlive, equal, short int
	for _, m := range machines {
		before += count(m.Create == trace.Before)
		outlive += count(m.Delete == trace.Never)
		equal += count(m.Create == m.Delete)
		short += count(m.Create != trace.Before && m.Delete != trace.Never && m.Delete-m.Create < 3600e9)
	}
	if before < 1000 || outlive < 400 || equal < 5 || short < 400 {
		t.Errorf("from before %d, outliving %d, of equal times %d, below an hour %d", before, outlive, equal, short)
	}
	apps := countApps(machines, 0)
	if len(apps) < 30 || apps["app_0"] < 5*apps["app_40"] {
		t.Errorf("apps are spread too evenly: %d apps, %d and %d machines", len(apps), apps["app_0"], apps["app_40"])
	}
	var csv bytes.Buffer
	if err := writeCSV(&csv, machines); err != nil {
		t.Fatal(err)
	}
	back, err := trace.Read(&csv, "generated", columns())
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(machines, back); diff != "" {
		t.Errorf("read back (-written +read):\n%s", diff)
	}
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}
