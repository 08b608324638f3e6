package machineid

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyAChangedIDOfABootedSystemShowsAnotherMachine(t *testing.T) {
	const systemd = "run/systemd/system"
	recorded := strings.Repeat("a", 32)
	other := strings.Repeat("b", 32) + "\n"
	for name, c := range map[string]struct {
		id    string
		files []string
		want  bool
	}{
		"the same machine":      {recorded + "\r\n", []string{systemd}, false},
		"another machine":       {other, []string{systemd}, true},
		"systemd-nspawn":        {other, []string{systemd, "run/systemd/container"}, true},
		"an empty id":           {"", []string{systemd}, false},
		"before the first boot": {"uninitialized\n", []string{systemd}, false},
		"a pod":                 {other, nil, false},
		"systemd in Docker":     {other, []string{systemd, ".dockerenv"}, false},
		"systemd in Podman":     {other, []string{systemd, "run/.containerenv"}, false},
	} {
		root := t.TempDir()
		for _, file := range append(c.files, "etc/machine-id") {
			path := filepath.Join(root, file)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(c.id), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		if id := readBelow(root); id.Contradicts(recorded) != c.want || id.Contradicts("") {
			t.Errorf("%s: the id is %+v", name, id)
		}
	}
}

func TestAnIDInMemoryIsComparedButNotRecorded(t *testing.T) {
	if id := (ID{Text: "b", Transient: true}); !id.Contradicts("a") || id.Lasting() != "" {
		t.Errorf("contradicts %v, lasting %q", id.Contradicts("a"), id.Lasting())
	}
}
