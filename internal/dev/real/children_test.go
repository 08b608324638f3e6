package real

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// script stands for the binary: it notes that it runs and with which
// arguments, and then does what the test says.
func script(t *testing.T, do string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "firebreak")
	text := "#!/bin/sh\necho \"$@\" > \"$5.args\"\necho $$ > \"$5.pid\"\n" + do + "\n"
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func open(t *testing.T, binary string) *Fleet {
	t.Helper()
	f, err := Open(Config{Spec: spec(), Processes: true, Binary: binary})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	return f
}

// started starts nodes and returns their runs.
func started(t *testing.T, f *Fleet, nodes ...devfleet.Node) []*run {
	t.Helper()
	if err := f.Start(t.Context(), nodes...); err != nil {
		t.Fatal(err)
	}
	return f.runs()
}

// await waits for what is asked of a child, which lives in real time.
func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.After(time.Minute)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("%s: not within a minute", what)
		}
	}
}

func alive(pid int) bool {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !strings.Contains(string(b), ") Z ")
}

func TestEveryChildHasAConfigurationThatItsRoleTakes(t *testing.T) {
	f := open(t, "true")
	for _, n := range f.plan.Nodes {
		file, err := f.writeConfig(n)
		if err != nil {
			t.Fatal(err)
		}
		if want := filepath.Join(f.paths.dir, filepath.FromSlash(n.String()), "config.toml"); file != want {
			t.Errorf("%v: %s, want %s", n, file, want)
		}
		c, err := config.Load(config.Role(n.Role), file)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Shared(); got.Node != string(n.Name) || got.Fleet != devfleet.FleetName || got.TLS.Cert != f.paths.identity(n.ID()).Cert {
			t.Errorf("%v: %+v", n, got)
		}
		if g, ok := c.(*config.Global); ok && g.Brake != "observe" {
			t.Errorf("%v: the brake %ss", n, g.Brake)
		}
	}
}

func TestChildrenRunTheirRoleAndAreStoppedWithTheFleet(t *testing.T) {
	f, err := Open(Config{Spec: spec(), Processes: true, Binary: script(t, `trap 'exit 0' TERM; while :; do sleep 0.05; done`)})
	if err != nil {
		t.Fatal(err)
	}
	runs := started(t, f, f.plan.Nodes...)
	for _, r := range runs {
		file := filepath.Join(f.paths.node(r.node), "config.toml")
		want := "run --role " + string(r.node.Role) + " -c " + file
		if r.node.Role == devfleet.Region {
			want += " --bug-file " + f.paths.bug()
		}
		want += " --links-fd 3"
		await(t, "the arguments of "+r.node.String(), func() bool {
			b, err := os.ReadFile(file + ".args")
			return err == nil && string(b) == want+"\n"
		})
		if r.pid == os.Getpid() || !alive(r.pid) {
			t.Errorf("%v has pid %d", r.node, r.pid)
		}
	}
	if n := len(f.PIDs()); n != len(f.plan.Nodes) {
		t.Errorf("%d processes for %d nodes", n, len(f.plan.Nodes))
	}
	if err := f.Close(); err != nil {
		t.Error(err)
	}
	for _, r := range runs {
		if alive(r.pid) {
			t.Errorf("%v lives on as %d", r.node, r.pid)
		}
	}
	if _, err := os.Stat(f.paths.dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("its temporary directory is left: %v", err)
	}
}

func TestAChildThatDiesIsReportedAndTheOthersGoOn(t *testing.T) {
	f := open(t, script(t, `while :; do sleep 0.05; done`))
	said := make(chan string, 10)
	f.cfg.Progress = func(line string) { said <- line }
	runs := started(t, f, f.plan.In("ams")...)
	victim := runs[0]
	if err := syscall.Kill(victim.pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	<-victim.ended
	select {
	case line := <-said:
		for _, want := range []string{"ams/ams-1", strconv.Itoa(victim.pid), "signal: killed", "will not be restarted", filepath.Join("ams", "ams-1", "log")} {
			if !strings.Contains(line, want) {
				t.Errorf("%q does not say %q", line, want)
			}
		}
	case <-time.After(time.Minute):
		t.Fatal("nothing was said")
	}
	for _, r := range runs[1:] {
		if !alive(r.pid) {
			t.Errorf("%v died too", r.node)
		}
	}
}

func TestTheErrorOfAChildThatFailsHasItsLastLine(t *testing.T) {
	f := open(t, script(t, `echo starting; echo "address already in use" >&2; exit 1`))
	n := f.plan.In("ams")[0]
	if err := f.Start(t.Context(), n); err != nil {
		t.Fatal(err)
	}
	const want = "exit status 1; last log line: address already in use (its log is"
	if err := f.WaitReady(t.Context(), n); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the error is %v, want %q", err, want)
	}
}

// TestChildrenDieWithAProcessThatIsKilled runs itself as the parent, kills it,
// and looks for its children.
func TestChildrenDieWithAProcessThatIsKilled(t *testing.T) {
	if binary := os.Getenv("FIREBREAK_TEST_PARENT"); binary != "" {
		f := open(t, binary)
		started(t, f, f.plan.In("ams")...)
		fmt.Println("pids", f.PIDs())
		select {}
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestChildrenDieWithAProcessThatIsKilled$")
	cmd.Env = append(os.Environ(), "FIREBREAK_TEST_PARENT="+script(t, `trap '' TERM INT HUP; while :; do sleep 0.05; done`), "TMPDIR="+t.TempDir())
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var pids [3]int
	if _, err := fmt.Fscanf(out, "pids [%d %d %d]", &pids[0], &pids[1], &pids[2]); err != nil {
		cmd.Process.Kill()
		t.Fatal(err)
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	cmd.Wait() // killed
	for _, pid := range pids {
		await(t, fmt.Sprintf("the end of child %d", pid), func() bool { return !alive(pid) })
	}
}

func TestAMissingBinaryIsNamed(t *testing.T) {
	if _, err := Open(Config{Spec: spec(), Processes: true, Binary: "/nonexistent/firebreak"}); err == nil || !strings.Contains(err.Error(), "/nonexistent/firebreak") {
		t.Errorf("got %v", err)
	}
}

func TestOpenKeepsAFormerPlanAndItsCertificates(t *testing.T) {
	path := filepath.Join(t.TempDir(), "dev")
	var plans []devfleet.Plan
	var certs []string
	for round := range 3 {
		dir, err := devfile.Take(path)
		if err != nil {
			t.Fatal(err)
		}
		cfg := Config{Dir: dir, Spec: spec()}
		if round == 1 {
			var former devfleet.Plan
			if found, err := dir.Load(&former); err != nil || !found {
				t.Fatalf("no former plan: %v", err)
			}
			cfg.Former = &former
		}
		f, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		plans = append(plans, f.Plan())
		cert, err := os.ReadFile(f.paths.identity(f.plan.Nodes[0].ID()).Cert)
		if err != nil {
			t.Fatal(err)
		}
		certs = append(certs, string(cert))
		if err := errors.Join(f.Close(), dir.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if g := plans[0].Generations["ams"]; g != plans[1].Generations["ams"] || g == plans[2].Generations["ams"] || g.Bits == 0 {
		t.Error("the generation is not that of the former run, or is one for all runs")
	}
	if certs[0] != certs[1] || certs[0] == certs[2] {
		t.Error("certificates are not those of the former run, or outlive a clearing")
	}
}
