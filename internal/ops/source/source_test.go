package source_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/ops/source"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func TestEachSourceOpensUnderItsNameAndOnlyTheSilentOnesFail(t *testing.T) {
	dir := t.TempDir()
	socket := "unix://" + filepath.Join(dir, "none.sock")
	f := &config.Worker{
		Files: config.Files{Dir: dir}, Docker: config.Docker{Host: socket},
		Consul: config.Agent{Address: socket}, Nomad: config.Agent{Address: socket},
	}
	sources, err := source.Open(f)
	if err != nil || len(sources) != 4 {
		t.Fatalf("%d sources, %v", len(sources), err)
	}
	problems := source.Ask(t.Context(), sources)
	for i, name := range f.Sources() {
		fails := slices.ContainsFunc(problems, func(p string) bool { return source.Fails(p, name) })
		if sources[i].Name != name || fails != (name != "files") {
			t.Errorf("%s is opened as %s; problems: %q", name, sources[i].Name, problems)
		}
	}
}
