package web

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
)

// ask merges the targets of two regions, of which ams may not answer.
func ask(k *targetCache, ams coverage.State, found ...string) string {
	of := map[string][]target{"iad": {{Targets: []string{"iad:9100"}}}}
	for _, one := range found {
		of["ams"] = append(of["ams"], target{Targets: []string{one}})
	}
	var out []string
	targets, _ := k.merge("metrics", of, []coverage.Part{{Region: "ams", State: ams}, {Region: "iad", State: coverage.Live}})
	for _, t := range targets {
		out = append(out, t.Targets...)
	}
	return fmt.Sprint(out)
}

func TestASilentRegionKeepsItsTargetsAndCostsNoOther(t *testing.T) {
	log, dir := slog.New(slog.DiscardHandler), t.TempDir()
	want := func(got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	k := newTargetCache(dir, log)
	want(ask(k, coverage.Unreachable), "[iad:9100]")
	want(ask(k, coverage.Live, "ams:9100"), "[ams:9100 iad:9100]")
	want(ask(k, coverage.Unreachable), "[ams:9100 iad:9100]")
	k = newTargetCache(dir, log)
	want(ask(k, coverage.Unreachable), "[ams:9100 iad:9100]")
	want(ask(k, coverage.Live), "[iad:9100]")
	want(ask(newTargetCache(dir, log), coverage.Timeout), "[iad:9100]")
	if err := os.WriteFile(filepath.Join(dir, lastTargets), []byte(`{"metrics": [`), 0o600); err != nil {
		t.Fatal(err)
	}
	want(ask(newTargetCache(dir, log), coverage.Unreachable), "[iad:9100]")
	want(ask(newTargetCache("", log), coverage.Unreachable), "[iad:9100]")
}

// Other releases read the file.
func TestTheFileOfTargetsKeepsItsBytes(t *testing.T) {
	dir := t.TempDir()
	ask(newTargetCache(dir, slog.New(slog.DiscardHandler)), coverage.Live, "ams:9100")
	const want = `{"metrics":{"ams":[{"targets":["ams:9100"],"labels":null}],` +
		`"iad":[{"targets":["iad:9100"],"labels":null}]}}`
	if got, err := os.ReadFile(filepath.Join(dir, "targets.last-good")); string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
}

// Prometheus asks for several services while writing to the disk blocks.
func TestADiskThatHangsHoldsUpOneRequest(t *testing.T) {
	k := newTargetCache(t.TempDir(), slog.New(slog.DiscardHandler))
	begun, goOn, ended := make(chan struct{}), make(chan struct{}), make(chan struct{})
	var written []string // only one write runs at a time
	k.file.Write = func(data []byte) bool {
		if written = append(written, string(data)); len(written) == 1 {
			close(begun)
			<-goOn
		}
		return false // the disk is gone
	}
	ask := func(service string) []target {
		targets, _ := k.merge(service, map[string][]target{"iad": {{Targets: []string{service + ":1"}}}}, []coverage.Part{{Region: "iad", State: coverage.Live}})
		return targets
	}
	go func() { defer close(ended); ask("first") }()
	<-begun
	if got := ask("second"); len(got) != 1 {
		t.Errorf("while the disk hangs: %v", got)
	}
	close(goOn)
	<-ended
	if len(written) != 2 || !strings.Contains(written[1], "second:1") {
		t.Errorf("written %q, want what changed meanwhile too", written)
	}
}
