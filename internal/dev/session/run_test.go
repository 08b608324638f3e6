package session

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// small is a session of the smallest fleet, which checks itself soon.
func small(t *testing.T, data string) *session {
	t.Helper()
	return &session{
		Config: Config{
			Spec: devfleet.Spec{Regions: []fleet.Region{"iad"}, Workers: 2, Globals: 1, Routers: 1},
			Data: data, Seed: 1, Report: filepath.Join(t.TempDir(), "report.json"),
			Out: testWriter{t}, Progress: testWriter{t},
		},
		say: newProgress(testWriter{t}),
	}
}

type testWriter struct{ t *testing.T }

func (w testWriter) Write(p []byte) (int, error) {
	w.t.Log(strings.TrimSpace(string(p)))
	return len(p), nil
}

func TestResumeRefusesAnotherFleetThanTheFormer(t *testing.T) {
	former := devfleet.NewPlan(devfleet.Spec{Regions: []fleet.Region{"a"}, Workers: 2, Globals: 1, Routers: 1})
	cfg := Config{Spec: devfleet.Spec{Regions: []fleet.Region{"a"}, Workers: 3, Globals: 3, Routers: 2}}
	if p, err := cfg.former(former); err != nil || p.Spec.Workers != 2 {
		t.Errorf("without flags: %v", err)
	}
	cfg.Given = map[string]bool{"workers": true, "regions": true, "routers": true}
	_, err := cfg.former(former)
	if err == nil || !strings.Contains(err.Error(), "--workers 3, but the earlier run used 2") ||
		!strings.Contains(err.Error(), "--routers 2") || strings.Contains(err.Error(), "--regions") {
		t.Errorf("got %v", err)
	}
	if _, err := cfg.former(devfleet.Plan{}); err == nil {
		t.Error("an empty plan is taken")
	}
}
