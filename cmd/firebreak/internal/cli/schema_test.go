package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// lint warns of columns whose type changes values: `ANY`, `JSON` and `BOOLEAN`
// make the number 7 of the text '007'.
func TestSchemaLintNeedsNoNode(t *testing.T) {
	dir := t.TempDir()
	write := func(sql string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, "a.sql"), []byte(sql), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL DEFAULT '');\nDROP INDEX IF EXISTS t_v;")
	if got := run(t, "", "schema", "lint", dir, "-o", "json"); got != (outcome{0, "{\"files\":1,\"warnings\":[]}\n", ""}) {
		t.Errorf("%+v", got)
	}
	write("CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v ANY);")
	if got := run(t, "", "schema", "lint", dir); got.code != 0 || !strings.Contains(got.err, "table t: column v: ANY is not an SQLite type") || got.out != "files that load into an empty region: 1\n" {
		t.Errorf("a type that is none: %+v", got)
	}
	write("CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);\n\nCREATE TABLE u (id TEXT PRIMARY KEY);")
	for want, args := range map[string][]string{
		"a.sql: schema: line 3: table u": {"schema", "lint", dir},
		"nullable-key":                   {"schema", "lint", dir},
		"no such file":                   {"schema", "lint", filepath.Join(dir, "none")},
		"--node":                         {"schema", "plan", dir},
	} {
		if got := run(t, "", args...); got.code != 2 || !strings.Contains(got.err, want) {
			t.Errorf("%v: %+v, want %q", args, got, want)
		}
	}
}

func TestOnlyTheFlagDropsATableThatTheFilesLack(t *testing.T) {
	n := startNode(t)
	const old, other = "-- firebreak: local\nCREATE TABLE old (id TEXT);", "CREATE TABLE other (id TEXT NOT NULL PRIMARY KEY);"
	n.ok("", "schema", "apply", n.File("old.sql", old))
	n.ok("", "exec", "--local", "INSERT INTO old VALUES ('a')")
	file := n.File("other.sql", other)
	for _, verb := range []string{"plan", "apply"} {
		if got := n.run("", "schema", verb, file); got.code != 0 || !strings.Contains(got.err, "table old: no schema file defines it, and it stays; to drop it, run: firebreak schema apply DIR --drop old --node") {
			t.Errorf("%s: %v", verb, got)
		}
	}
	if got := n.run("", "schema", "apply", file, "--drop", "odl"); !strings.Contains(got.err, "table odl: there is no such table") {
		t.Errorf("a misspelt table: %v", got)
	}
	if got := n.rows("SELECT id FROM old"); !strings.Contains(got, `["a"]`) {
		t.Errorf("after its file was missing: %s", got)
	}
	if got := n.run("", "schema", "apply", file, "--drop", "other"); got.code != 2 || !strings.Contains(got.err, "both create and drop it") {
		t.Errorf("a table that a file defines: %v", got)
	}
	if got := n.run("", "schema", "apply", file, "--drop", "Old"); got.code != 0 || !strings.Contains(got.out, "drop local table") || strings.Contains(got.err, "--drop old") {
		t.Errorf("--drop: %v", got)
	}
	if got := n.run("", "query", "SELECT id FROM old"); !strings.Contains(got.err, "no such table") {
		t.Errorf("after --drop: %v", got)
	}
}

const flagsTable = "CREATE TABLE flags (name TEXT NOT NULL PRIMARY KEY, value TEXT);"

func covered(region string, is bool) *clusterpb.Coverage {
	c := &clusterpb.Coverage{Region: region, State: clusterpb.CoverageState_COVERAGE_STATE_LIVE}
	if !is {
		c.State, c.Detail = clusterpb.CoverageState_COVERAGE_STATE_UNREACHABLE, "its gateways left"
	}
	return c
}

// The tests of package rollout cover the procedure.
func TestRolloutPrintsEachRegionAndHowToContinue(t *testing.T) {
	f := newFleet(t)
	dir, node := t.TempDir(), f.Node("iad", "iad-1", nil).GRPC
	if err := os.WriteFile(filepath.Join(dir, "a.sql"), []byte(flagsTable), 0o600); err != nil {
		t.Fatal(err)
	}
	as := f.as(identity.Operator)
	through := func(isCovered bool) []string {
		known := []*routerpb.RegionInfo{{Region: "iad", Gateways: []string{node}, Coverage: covered("iad", isCovered)}}
		return append([]string{"--router", f.ServeRouter(&fakeRouter{known: known})}, as...)
	}
	healthy, apply := through(true), "schema apply "+dir
	comesTo(t, ok, words("status --node "+node, as...)...)

	got := run(t, "", words(apply+" --regions iad --soak 1m", through(false)...)...)
	again := "to continue: firebreak " + apply + " --regions iad --soak 1m\n"
	if got.code != 4 || !strings.Contains(got.out, "iad     stopped") || !strings.HasSuffix(got.out, again) ||
		!strings.HasPrefix(got.err, "firebreak: region iad: ") {
		t.Errorf("a region in alarm: %v", got)
	}
	if got := run(t, "", words("schema history -o json --node "+node, as...)...); got.out != "{\"changes\":[]}\n" {
		t.Errorf("the region has changed: %v", got)
	}
	got = run(t, "", words(apply+" --regions iad --soak 1ms -o json", healthy...)...)
	const complete = `{"complete":true,"regions":[{"region":"iad","state":"in effect","nodes":["iad-1"]`
	if got.code != 0 || !strings.HasPrefix(got.out, complete) {
		t.Errorf("a healthy region: %v", got)
	}
	for flags, want := range map[string]string{
		" --regions iad,iad":      "region iad is named twice",
		" --soak 1m":              "--soak is the time between",
		" --regions iad --plan x": "--regions, which makes its own plan",
		"":                        "needs one region node: give --node",
	} {
		if got := run(t, "", words(apply+flags, healthy...)...); got.code != 2 || !strings.Contains(got.err, want) {
			t.Errorf("%s: %v", flags, got)
		}
	}
}
