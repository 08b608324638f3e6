package config_test

import (
	"strings"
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

func TestTheWorkersSocketMayBeAURL(t *testing.T) {
	f, err := config.Parse(config.RoleWorker, "worker.toml", []byte("socket = 'unix:///a.sock'\nfiles.dir = '/d'"))
	if err != nil || f.(*config.Worker).Socket != "/a.sock" {
		t.Errorf("got %+v, %v", f, err)
	}
}

func TestATableForPodmanIsPointedToDocker(t *testing.T) {
	_, err := config.Parse(config.RoleWorker, "worker.toml", []byte("socket = '/s'\n[podman]\nhost = 'unix:///p'"))
	if err == nil || !strings.Contains(err.Error(), `did you mean "docker"?`) {
		t.Errorf("got %v", err)
	}
}

func TestKubernetesNeedsEachNamespaceByName(t *testing.T) {
	for line, want := range map[string]string{
		`namespaces = ["shop", "a-1"]`: "",
		`namespaces = ["*"]`:           "list each one",
		`namespaces = ["shop,blog"]`:   "list each one",
		`namespaces = [""]`:            "list each one",
		`namespaces = []`:              "or kubernetes.namespaces",
		`namespace = "shop"`:           `did you mean "kubernetes.namespaces"?`,
	} {
		_, err := config.Parse(config.RoleWorker, "worker.toml", []byte("socket = '/s'\n[kubernetes]\n"+line))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}
