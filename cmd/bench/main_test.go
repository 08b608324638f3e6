package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

const root = "../../"

// After another run, `go run ./cmd/bench -docs` makes them equal.
func TestTheDocumentShowsTheLatestResults(t *testing.T) {
	r, err := bench.Load(root + "internal/lab/bench/results.json")
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(root + document)
	if err != nil {
		t.Fatal(err)
	}
	want, err := bench.Splice(string(text), r.Markdown())
	if err != nil || want != string(text) {
		t.Errorf("%s does not show the latest results: run go run ./cmd/bench -docs (%v)", document, err)
	}
}

func call(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	var o, e bytes.Buffer
	code = run(t.Context(), args, &o, &e)
	return code, o.String(), e.String()
}

func TestBadInputIsAClearError(t *testing.T) {
	damaged := filepath.Join(t.TempDir(), "results.json")
	if err := os.WriteFile(damaged, []byte(`{"benches": [`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"-only", "apply,B99"}, exitUsage, `unknown bench "B99": there are path`},
		{[]string{"-o", "yaml"}, exitUsage, "table or json"},
		{[]string{"apply"}, exitUsage, "unexpected argument"},
		{[]string{"-docs", "-results", damaged}, exitFailed, "restore the file from git"},
		{[]string{"-only", "apply", "-results", "", "-memory", "/nonexistent"}, exitFailed, "/nonexistent"},
	} {
		if code, _, errs := call(t, c.args...); code != c.code || !strings.Contains(errs, c.want) {
			t.Errorf("%v: exit %d, want %d: %q, want %q", c.args, code, c.code, errs, c.want)
		}
	}
}

func TestKeepReplacesOnlyTheBenchesThatRan(t *testing.T) {
	o := options{only: []string{"canary", "blast"}, results: filepath.Join(t.TempDir(), "results.json")}
	before := bench.Results{Machine: bench.Machine{Commit: "old"}, Benches: []bench.Result{{Name: "path", Seconds: 1}, {Name: "blast", Seconds: 1}}}
	if err := before.Save(o.results); err != nil {
		t.Fatal(err)
	}
	later := bench.Results{Machine: bench.Machine{Commit: "new"}, Benches: []bench.Result{{Name: "canary", Seconds: 2}, {Name: "blast", Seconds: 2}}}
	notes := []string{"measured apart from the others, " + later.Machine.String()}
	merged := bench.Results{Machine: before.Machine, Benches: []bench.Result{
		{Name: "path", Seconds: 1}, {Name: "canary", Seconds: 2, Notes: notes}, {Name: "blast", Seconds: 2, Notes: notes},
	}}
	for _, want := range []bench.Results{before, merged} {
		if err := o.save(later); err != nil {
			t.Fatal(err)
		}
		got, err := bench.Load(o.results)
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("-keep=%t (-want +got):\n%s%v", o.keep, diff, err)
		}
		o.keep = true
	}
}
