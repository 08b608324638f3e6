package bench

import "testing"

func TestALargeBenchRunsOnlyWhenItIsNamed(t *testing.T) {
	s := Suite{All: []Bench{{Name: "path"}, {Name: "crowd", Large: true}}}
	for _, want := range []string{"path", "crowd"} {
		if got, err := s.Chosen(); err != nil || len(got) != 1 || got[0].Name != want {
			t.Errorf("-only %q chooses %v, want %s: %v", s.Only, got, want, err)
		}
		s.Only = []string{"crowd"}
	}
}
