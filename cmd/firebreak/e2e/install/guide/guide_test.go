//go:build integration

package guide

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/corrosiontest"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/internal/testkit/transcript"
)

const guides = "../../../../../docs/guides"

// page is a page of a chain: it finds the fleet as the page before has left it.
type page struct {
	name  string
	host  string   // runs on this host, if it is for the shell of one
	means []string // old, new: what stands for the reader's own names

	before, after string // what the test runs around the page
}

// A reader of these has one host, and a directory to try things in.
var directoryPages = []page{
	{name: "first-region.md", means: watchAfterArrival("todos")},
	{name: "your-tables.md", means: watchAfterArrival("volumes")},
}

// watchAfterArrival lets a page's watch begin once w2 has a row of the table. On a busy machine, the row
// could otherwise follow the first result.
func watchAfterArrival(table string) []string {
	wait := `until sqlite3 -readonly w2/node.db "SELECT * FROM ` + table + `" 2>/dev/null | grep -q .; do sleep 0.2; done; `
	return []string{"firebreak watch", wait + "firebreak watch", "--for 1s", "--for 10s"}
}

// blocksOf returns the shell blocks of pages.
func blocksOf(t *testing.T, pages ...page) (all []transcript.Block) {
	t.Helper()
	for _, p := range pages {
		blocks := transcript.Read(t, filepath.Join(guides, p.name))
		if len(blocks) == 0 {
			t.Fatalf("%s has no shell block", p.name)
		}
		all = append(all, blocks...)
	}
	return all
}

// script joins the shell blocks of pages, as a reader pastes them.
func script(t *testing.T, pages []page) string {
	t.Helper()
	var out strings.Builder
	for _, p := range pages {
		fmt.Fprintln(&out, p.before)
		if p.host != "" {
			fmt.Fprintf(&out, "ssh root@%s 'bash -euxo pipefail -s' <<'END OF PAGE'\n", p.host)
		}
		for _, b := range blocksOf(t, p) {
			out.WriteString(b.Script(strings.NewReplacer(p.means...)))
		}
		if p.host != "" {
			out.WriteString("END OF PAGE\n")
		}
		fmt.Fprintln(&out, p.after)
	}
	return out.String()
}

// built is where programs has put them; empty while no test needed them.
var built string

// programs builds what the pages run, once.
var programs = sync.OnceValue(func() (err error) {
	if built, err = os.MkdirTemp("", "guide"); err != nil {
		return err
	}
	if err := os.Chmod(built, 0o755); err != nil { // other users run nodes
		return err
	}
	for _, program := range []string{"cmd/firebreak", "deploy/examples/proxy", "deploy/examples/workerd", "internal/testkit/transcript/shows"} {
		binary, err := gobuild.Program(context.Background(), program)
		if err != nil {
			return err
		}
		if out, err := exec.Command("install", binary, built).CombinedOutput(); err != nil {
			return fmt.Errorf("install %s: %w: %s", program, err, out)
		}
	}
	return nil
})

func TestMain(m *testing.M) {
	code := m.Run()
	if built != "" {
		_ = os.RemoveAll(built)
	}
	os.Exit(code)
}

// workplace makes a directory with the programs in bin.
func workplace(t *testing.T) string {
	t.Helper()
	t.Parallel() // the pages wait more than they compute
	if err := programs(); err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "guide") // the paths of sockets are short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := errors.Join(os.Chmod(dir, 0o755), os.Symlink(built, filepath.Join(dir, "bin"))); err != nil {
		t.Fatal(err)
	}
	return dir
}

// patient is the environment of a reader who repeats a command that only reads, if the fleet was slow.
func patient(t *testing.T, dir string) []string {
	t.Helper()
	again, err := filepath.Abs("testdata/patient")
	if err != nil {
		t.Fatal(err)
	}
	bin := filepath.Join(dir, "bin")
	return append(os.Environ(), "GUIDE_PROGRAM="+filepath.Join(bin, "firebreak"), "PATH="+again+":"+bin+":"+os.Getenv("PATH"))
}

// needPrograms ends the test if a program that the pages use is missing.
func needPrograms(t *testing.T, tools ...string) {
	t.Helper()
	for _, tool := range tools {
		need.Program(t, tool)
	}
}

// shell returns a command that pastes pages. It ends before the test's timeout, so that a page that waits
// for ever fails with its output.
func shell(t *testing.T, program string, args ...string) *exec.Cmd {
	t.Helper()
	ctx := t.Context()
	if end, ok := t.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, end.Add(-time.Minute))
		t.Cleanup(cancel)
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	cmd.WaitDelay = 45 * time.Second // the jobs of a killed shell keep its output open
	return cmd
}

// run runs a [shell]. It wants the outputs that the pages show, and each of the words. It reports what has
// failed before the whole output, because that is long and a CI system may cut it.
func run(t *testing.T, cmd *exec.Cmd, pages []page, want ...string) {
	t.Helper()
	printed, err := cmd.CombinedOutput()
	out := string(printed)
	defer t.Logf("the whole output:\n%s", out)
	if err != nil {
		lines := strings.SplitAfter(out, "\n")
		t.Errorf("%v, after these lines:\n%s", err, strings.Join(lines[max(0, len(lines)-30):], ""))
		return
	}
	if err := transcript.CheckScript(blocksOf(t, pages...), out); err != nil {
		t.Error(err)
	}
	for _, w := range want {
		if !strings.Contains(out, w) {
			t.Errorf("no %q in the output", w)
		}
	}
}

func TestGuidesForOneHostWorkAsPasted(t *testing.T) {
	needPrograms(t, "bash", "curl", "sqlite3")
	dir := workplace(t)
	text := "trap 'kill $(jobs -p); wait' EXIT\n" + script(t, directoryPages)
	text = strings.ReplaceAll(text, "127.0.0.1", loopback.Host())
	cmd := shell(t, "bash", "-euxo", "pipefail", "-c", text)
	cmd.Dir, cmd.Env = dir, patient(t, dir)
	run(t, cmd, directoryPages)
}

// A reader of this page has a region on one host, and a Corrosion agent: here its mock.
func TestCorrosionGuideWorksAsPasted(t *testing.T) {
	needPrograms(t, "bash", "curl", "sqlite3", "sed")
	dir := workplace(t)
	agent := corrosiontest.Start(t, corrosiontest.Config{Schema: `CREATE TABLE machines (
		id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', region TEXT NOT NULL DEFAULT '')`})
	agent.Exec("INSERT INTO machines VALUES ('m1', 'web', 'iad'), ('m2', 'web', 'ams')")
	pages := []page{directoryPages[0], {name: "from-corrosion.md"}}
	text := "trap 'kill $(jobs -p); wait' EXIT\n" + script(t, pages)
	text = strings.NewReplacer("127.0.0.1", loopback.Host(), "--grace 5s", "--grace 1m",
		"http://corrosion.internal:8080", agent.URL(), "http://corrosion-2.internal:8080", agent.URL(), "http://corrosion-3.internal:8080", agent.URL(),
		"# Let Firebreak's m1 win.", `curl -so /dev/null $corrosion/v1/transactions -H 'content-type: application/json' -d "[\"UPDATE machines SET app = 'api' WHERE id = 'm1'\"]" #`,
	).Replace(text)
	// Without -x, because the trace of a follower in the background could land in the output of the next block.
	cmd := shell(t, "bash", "-euo", "pipefail", "-c", text)
	cmd.Dir, cmd.Env = dir, patient(t, dir)
	const unselected = "rows in Corrosion that do not match --where"
	run(t, cmd, pages, "\nm1|web|iad\n", "1 "+unselected)
	if page, err := os.ReadFile(filepath.Join(guides, "from-corrosion.md")); !strings.Contains(string(page), "`"+unselected+"`") {
		t.Errorf("day 5 does not quote %q (%v)", unselected, err)
	}
	if got := agent.Rows("SELECT group_concat(id || app, ' ' ORDER BY id) FROM machines")[0][0].Data; got != "m1api m2web m3web" {
		t.Errorf("Corrosion has the machines %s", got)
	}
}

// A reader's shell goes on after a command has failed, so the blocks must stop by themselves.
func TestCorrosionGuideStopsAtAFailedComparison(t *testing.T) {
	needPrograms(t, "bash")
	text, err := os.ReadFile(filepath.Join(guides, "from-corrosion.md"))
	if err != nil {
		t.Fatal(err)
	}
	const failing = `firebreak() { echo "ran $*"; return 1; }; curl() { echo ran; }; kill() { echo ran; }; `
	for _, day := range []string{"## Day 4", "## Day 5"} {
		_, section, _ := strings.Cut(string(text), day)
		blocks, err := transcript.Parse(section)
		if err != nil || len(blocks) == 0 {
			t.Fatalf("%s has %d shell blocks: %v", day, len(blocks), err)
		}
		out, _ := exec.CommandContext(t.Context(), "bash", "-c", failing+blocks[0].Commands+"wait").CombinedOutput()
		if strings.Count(string(out), "ran") != 1 || !strings.Contains(string(out), "--compare --agents") {
			t.Errorf("%s:\n%s", day, out)
		}
	}
}

// A reader of these pages has two terminals: one for dev, one for the rest.
var demoPages = []page{
	{name: "migrate.md"},
	{name: "dev.md", means: []string{
		"42697", "$(port_in iad)",
		"/tmp/workerd.db", "$PWD/workerd.db",
		"go run ./deploy/examples/workerd", "workerd",
	}},
}
