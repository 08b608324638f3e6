package worker_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/worker"
)

func TestAppNameFollowsTheStatedRule(t *testing.T) {
	for name, want := range map[string]string{
		"web": "web", "my_app-2": "my_app-2", "Web": "web", "api.v2": "api-v2", "a . b": "a-b", "_nomad-": "nomad",
		"café": "caf", "...": "", "": "",
	} {
		if got := worker.AppName(name); got != want {
			t.Errorf("%q becomes %q, want %q", name, got, want)
		}
	}
	if long := strings.Repeat("x", 70); worker.AppName(long+"a") == worker.AppName(long+"b") {
		t.Error("two long names become one")
	}
}

func FuzzAppName(f *testing.F) {
	f.Add("My.App")
	f.Add(strings.Repeat("É_x", 40))
	f.Fuzz(func(t *testing.T, name string) {
		if app := worker.AppName(name); app != "" && fleet.App(app).Check() != nil {
			t.Errorf("%q becomes %q", name, app)
		}
	})
}

func TestPackageNeedsNeitherSQLiteNorCgo(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f",
		"{{if and .CgoFiles (not .Standard)}}cgo {{end}}{{.ImportPath}}", "./...").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		if strings.HasPrefix(line, "cgo ") || strings.Contains(line, "sqlite") {
			t.Errorf("it imports %s", line)
		}
	}
}
