package bench

import (
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestKeepReplacesOnlyTheBenchesThatRan(t *testing.T) {
	all := []Bench{{Name: "path"}, {Name: "router"}, {Name: "edge"}}
	s := Suite{All: all, Only: []string{"router", "edge"}, File: filepath.Join(t.TempDir(), "results.json")}
	before := Results{Machine: Machine{Commit: "old"}, Benches: []Result{{Name: "path", Seconds: 1}, {Name: "edge", Seconds: 1}}}
	if err := before.Save(s.File); err != nil {
		t.Fatal(err)
	}
	later := Results{Machine: Machine{Commit: "new"}, Benches: []Result{{Name: "router", Seconds: 2}, {Name: "edge", Seconds: 2}}}
	notes := []string{"measured apart from the others, " + later.Machine.String()}
	merged := Results{Machine: before.Machine, Benches: []Result{
		{Name: "path", Seconds: 1}, {Name: "router", Seconds: 2, Notes: notes}, {Name: "edge", Seconds: 2, Notes: notes},
	}}
	for _, want := range []Results{before, merged} {
		if err := s.save(later); err != nil {
			t.Fatal(err)
		}
		got, err := Load(s.File)
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("-keep=%t (-want +got):\n%s%v", s.Keep, diff, err)
		}
		s.Keep = true
	}
}

func TestALargeBenchRunsOnlyWhenItIsNamed(t *testing.T) {
	s := Suite{All: []Bench{{Name: "path"}, {Name: "crowd", Large: true}}}
	for _, want := range []string{"path", "crowd"} {
		if got, err := s.Chosen(); err != nil || len(got) != 1 || got[0].Name != want {
			t.Errorf("-only %q chooses %v, want %s: %v", s.Only, got, want, err)
		}
		s.Only = []string{"crowd"}
	}
}

func TestARunOfAllBenchesKeepsTheResultsOfLargeOnes(t *testing.T) {
	s := Suite{All: []Bench{{Name: "path"}, {Name: "crowd", Large: true}}, File: filepath.Join(t.TempDir(), "results.json")}
	if err := (Results{Benches: []Result{{Name: "path", Seconds: 1}, {Name: "crowd", Seconds: 1}}}).Save(s.File); err != nil {
		t.Fatal(err)
	}
	if err := s.save(Results{Benches: []Result{{Name: "path", Seconds: 2}}}); err != nil {
		t.Fatal(err)
	}
	got, err := Load(s.File)
	if diff := cmp.Diff([]Result{{Name: "path", Seconds: 2}, {Name: "crowd", Seconds: 1}}, got.Benches); diff != "" || err != nil {
		t.Errorf("(-want +got):\n%s%v", diff, err)
	}
}
