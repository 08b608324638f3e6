package installation_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

const workerHead = "socket = '/s'\n[files]\ndir = '/d'\n"

// turnOnDocker returns old as a worker.toml with another docker.host.
func turnOnDocker(t *testing.T, old string) (string, *config.Worker, error) {
	l, err := installation.Open(t.TempDir())
	if err == nil {
		err = os.WriteFile(l.ConfigFile(config.RoleWorker), []byte(old), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	text, f, err := l.DraftWorker(nil, []installation.Setting{{Table: "docker", Key: "host", Value: "new"}})
	return string(text), f, err
}

func TestASettingKeepsAllOtherLines(t *testing.T) {
	for old, want := range map[string]string{
		"# mine":                            "# mine\n\n[docker]\nhost = \"new\"\n",
		"[docker]\nhost = 'old' # mine\n":   "[docker]\nhost = \"new\" # mine\n",
		"[ docker ]\r\n  host=\"a#b\"\r\n":  "[ docker ]\nhost = \"new\"\n",
		"[docker]\n# host = 'old'\n[log]\n": "[docker]\nhost = \"new\"\n# host = 'old'\n[log]\n",
		"[docker]\ncompose = true\n":        "[docker]\ncompose = true\nhost = \"new\"\n",
	} {
		if got, _, err := turnOnDocker(t, workerHead+old); err != nil || got != workerHead+want {
			t.Errorf("%q: got %q, %v", old, got, err)
		}
	}
	_, _, err := turnOnDocker(t, "docker = {host = 'old'}\n"+workerHead)
	if err == nil || !strings.Contains(err.Error(), `docker.host = "new"`) {
		t.Errorf("an inline table: %v", err)
	}
}

func FuzzASettingChangesOnlyItsKey(f *testing.F) {
	f.Add(config.Example(config.RoleWorker))
	f.Add("docker.compose = true\n" + workerHead)
	f.Add(workerHead + "[docker]\nnetwork = '''\nhost = \"x\"\n'''\n")
	f.Fuzz(func(t *testing.T, old string) {
		before, errBefore := config.Parse(config.RoleWorker, "", []byte(old))
		_, after, err := turnOnDocker(t, old)
		if errBefore != nil || err != nil {
			return
		}
		others := slices.DeleteFunc(config.Changed(before, after), func(key string) bool { return key == "docker.host" })
		if after.Docker.Host != "new" || len(others) > 0 {
			t.Errorf("docker.host is %q, and %v have changed", after.Docker.Host, others)
		}
	})
}
