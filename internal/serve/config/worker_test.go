package config_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestComposeIsOnUnlessTheFileTurnsItOff(t *testing.T) {
	const text = "socket = \"/region.sock\"\n[docker]\nhost = \"unix:///docker.sock\"\n"
	for line, want := range map[string]bool{"": true, "compose = false\n": false} {
		f, err := config.Parse(config.RoleWorker, "worker.toml", []byte(text+line))
		if err != nil || f.(*config.Worker).Docker.Compose != want {
			t.Errorf("%q: got %+v, %v", line, f, err)
		}
	}
}
