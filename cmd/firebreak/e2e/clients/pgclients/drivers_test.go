//go:build integration

package pgclients

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// Every driver plays the same script, and prints a line for each step.
const (
	whileAlive = `tables: fleet_machines, things
duplicate: 23505
written: a|9007199254740993|00ff27|null, b|-1||it's \ ü
found: iad|a|00ff27
texts: ams|cat|4.5, iad|cat|4.5, syd|cat|4.5
numbers: cat, hen
token: ams|cat, iad|cat, syd|cat
certificate: ams|cat, iad|cat, syd|cat
`
	whileDead = `dead: 58000 syd
partial: ams|cat, iad|cat
warning: syd
`
)

const listTables = `SELECT table_name FROM information_schema.tables
	WHERE table_schema = 'public' AND table_name IN ('things', 'fleet_machines') ORDER BY table_name`

// installed is where .ci/deps puts the drivers.
const installed = "../../../../../.tools/postgres"

// program is a script that uses a driver of another language than Go.
type program struct {
	name    string
	needs   string // the driver's path below installed
	command []string
}

func java(name, file string) program {
	return program{name, "postgresql.jar", []string{"java", "-XX:TieredStopAtLevel=1", "-Dfile.encoding=UTF-8", "-Dstdout.encoding=UTF-8", file}}
}

var programs = []program{
	{"psycopg", "python/psycopg", []string{"python3", "testdata/client.py", "psycopg"}},
	{"psycopg2", "python/psycopg2", []string{"python3", "testdata/client.py", "psycopg2"}},
	{"asyncpg", "python/asyncpg", []string{"python3", "testdata/client.py", "asyncpg"}},
	{"node-postgres", "node_modules/pg", []string{"node", "testdata/client.js"}},
	java("jdbc", "testdata/Client.java"),
}

// drivers plays one phase of the script with each driver.
func (w *world) drivers(t *testing.T, phase, want string) {
	for _, p := range programs {
		w.check(t, p, want, phase)
	}
	for _, d := range goDrivers {
		t.Run(d.name, func(t *testing.T) {
			prints(t, want, writeLimit.retry(t, func() string { return w.play(t, d, phase) }))
		})
	}
}

// check runs a program in a subtest, and compares its output.
func (w *world) check(t *testing.T, p program, want string, args ...string) {
	t.Run(p.name, func(t *testing.T) {
		need.Program(t, p.command[0])
		if _, err := os.Stat(filepath.Join(installed, p.needs)); err != nil {
			need.Missing(t, "the driver %s (run make deps)", p.needs)
		}
		prints(t, want, writeLimit.retry(t, func() string { return w.run(t, append(p.command, args...)) }))
	})
}

// prints compares what a script has printed.
func prints(t *testing.T, want, got string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("printed (-want +got):\n%s\n%s", diff, got)
	}
}

// fixedLimit is a time limit that has no setting, and that a correct script can exceed on a busy host.
type fixedLimit struct {
	name  string
	error *regexp.Regexp
}

// writeLimit is the second for which a transaction may hold the write lock. It includes the time
// that the client takes between statements. Some scripts print the error's code, others its text.
var writeLimit = fixedLimit{"the write limit", regexp.MustCompile(`\b25P04\b|it held the write lock for more than`)}

// retry returns the output of a script. It runs the script again only after the limit's error, at
// most five times, and logs each time.
func (l fixedLimit) retry(t *testing.T, script func() string) string {
	t.Helper()
	got := script()
	for try := 0; try < 5 && l.error.MatchString(got); try++ {
		t.Logf("the script exceeded %s, and runs again. It printed:\n%s", l.name, got)
		got = script()
	}
	return got
}

// run returns the output of a script, and its errors if it fails.
func (w *world) run(t *testing.T, command []string) string {
	dir, err := filepath.Abs(installed)
	harness.Check(t, err)
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Env = append(environment(),
		"PYTHONPATH="+dir+"/python", "PYTHONUTF8=1", "NODE_PATH="+dir+"/node_modules", "CLASSPATH="+dir+"/postgresql.jar",
		"NODE="+port(w.node), "ROUTER="+port(w.router), "TLS_ROUTER="+port(w.tlsRouter), "LIST_TABLES="+listTables,
		"NODE_URL="+plain(w.node), "ROUTER_URL="+plain(w.router),
		"TOKEN_URL="+w.withToken(w.tlsRouter), "CERTIFICATE_URL="+w.withCertificate(w.tlsRouter, "tool"),
		"TOKEN="+token, "CA="+w.file("ca.pem"), "CERT="+w.file("tool.pem"), "KEY="+w.file("tool.key"))
	r := exectest.Run(t, cmd)
	if r.Code != 0 {
		return r.String()
	}
	return r.Out
}

// environment returns that of this process, with our options as the only setting of PostgreSQL's clients.
func environment() (env []string) {
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "PG") {
			env = append(env, v)
		}
	}
	return append(env, "PGOPTIONS="+options)
}
