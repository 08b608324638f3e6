package run_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

const deploy = "../../../../deploy"

// setting returns the values of a key in a systemd unit.
func setting(unit, key string) []string {
	var out []string
	for line := range strings.Lines(unit) {
		if v, ok := strings.CutPrefix(strings.TrimSpace(line), key+"="); ok {
			out = append(out, v)
		}
	}
	return out
}

func TestUnitsStartTheirRoleFromItsFile(t *testing.T) {
	for _, role := range config.AllRoles() {
		data, err := os.ReadFile(filepath.Join(deploy, "systemd", "firebreak-"+string(role)+".service"))
		if err != nil {
			t.Fatal(err)
		}
		f, err := config.Load(role, filepath.Join(deploy, "config", string(role)+".toml"))
		if err != nil {
			t.Fatal(err)
		}
		for key, want := range map[string]string{
			"ExecStart":                "/usr/bin/firebreak run --role " + string(role) + " -c /etc/firebreak/" + string(role) + ".toml",
			"Type":                     "notify",
			"RestartPreventExitStatus": "78", // not 2, the exit code of every Go panic
			// The package creates the directory with this mode. With another mode,
			// systemd would log a warning at each start.
			"ConfigurationDirectoryMode": "0750",
		} {
			if got := setting(string(data), key); len(got) != 1 || got[0] != want {
				t.Errorf("%s: %s is %q, want %q", role, key, got, want)
			}
		}
		if role == config.RoleWorker {
			continue // it has no data directory
		}
		if role != config.RoleRouter && role != config.RoleEdge && !slices.Contains(setting(string(data), "SystemCallFilter"), "setpriority") {
			t.Errorf("%s: a drill competes with its node", role)
		}
		state := strings.Fields(strings.Join(setting(string(data), "StateDirectory"), " "))
		want := []string{strings.TrimPrefix(f.Shared().Data, "/var/lib/")}
		if role == config.RoleRegion {
			want = append(want, "firebreak/checkpoints") // the guides store copies there
		}
		if !slices.Equal(state, want) {
			t.Errorf("%s: may write to %q, want %q", role, state, want)
		}
		if r, ok := f.(*config.Region); ok {
			if run := setting(string(data), "RuntimeDirectory"); len(run) != 1 || filepath.Dir(r.Socket) != "/run/"+run[0] {
				t.Errorf("the socket %s is not in the runtime directory %q", r.Socket, run)
			}
		}
	}
}
