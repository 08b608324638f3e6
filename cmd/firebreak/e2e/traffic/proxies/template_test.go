//go:build integration

package proxies

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// firebreak runs a command against the fleet, and returns its output with its exit code.
func (w *world) firebreak(args ...string) (string, int) {
	cmd := w.command(w.t.Context(), args...)
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

func (w *world) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, w.binary, args...)
	cmd.Dir, cmd.Env = w.dir, append(os.Environ(), "FIREBREAK_DEV="+w.Dir())
	return cmd
}

func (w *world) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(w.dir, name))
	return string(text)
}

// contains waits until a text has all parts.
func (w *world) contains(text func() string, parts ...string) {
	w.t.Helper()
	w.eventually(func() string {
		if got := text(); slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(got, part) }) {
			return fmt.Sprintf("want %q in\n%s", parts, got)
		}
		return ""
	})
}

func TestTheCommandRendersAppsAndRowsAndOutlivesTheirNodes(t *testing.T) {
	w := newWorld(t, devfleet.Spec{Regions: []fleet.Region{"iad", "ams"}, Workers: 1, Globals: 1, Routers: 1})
	ctx, plan := t.Context(), w.Plan()
	iad := slices.IndexFunc(plan.Places(), func(p devfleet.Place) bool { return p.Region == "iad" })
	socket := w.Socket(plan.In("iad")[0])
	w.change(iad, start("b;", "web"), start("a", "web"))
	w.change(1-iad, start("c", "db"))
	w.write("apps", `{{range apps}}{{.}}={{len (endpoints .)}} {{end}}`)
	w.write("rows", `{{range sql "SELECT DISTINCT app FROM fleet_current ORDER BY app"}}`+
		`{{range sql "SELECT id, NULL AS nothing_ FROM fleet_current WHERE app = ? ORDER BY id DESC" .app}}{{.id}}{{.nothing_}} {{end}}{{end}}`)
	once := func(args ...string) func() string {
		return func() string {
			out, code := w.firebreak(append([]string{"template", "--once", "--timeout", "3s"}, args...)...)
			return fmt.Sprintf("%s(exit %d)", out, code)
		}
	}
	w.contains(once("apps:-"), "db=1 web=2 (exit 0)")
	w.contains(once("apps:-", "--apps", "web,absent"), "absent=0 web=2 (exit 0)")
	w.contains(once("rows:-", "--node", "iad/iad-1"), "b_X3B a (exit 0)")
	w.write("typo", `{{endpoints "web" "htpp"}}`)
	w.contains(once("typo:-"), "htpp", "its services are [http]", "(exit 0)")
	w.write("wrong", `{{sql "SELECT colour FROM fleet_current"}}`)
	w.contains(once("wrong:-", "--socket", socket), "no such column: colour", "(exit 1)")
	w.write("broken", `{{range apps}}`)
	w.contains(once("broken:out"), "broken:1", "(exit 2)")
	w.contains(once("apps:out", "--check", "grep nothing {}"), "does not update out", "(exit 1)")

	follows := w.command(ctx, "template", "apps:apps.out:cat apps.out >>told", "rows:rows.out", "--socket", socket)
	follows.Stderr = t.Output()
	w.must(follows.Start())
	t.Cleanup(func() { _ = follows.Wait() })
	w.contains(func() string { return w.read("told") + w.read("rows.out") }, "db=1 web=2 b_X3B a ")
	w.must(follows.Process.Signal(syscall.SIGHUP))
	w.change(iad, start("z", "web"), start("y", "api"))
	w.contains(func() string { return w.read("told") + w.read("rows.out") }, "api=1 db=1 web=3 y z b_X3B a ")

	w.must(w.Kill(ctx, slices.DeleteFunc(plan.All(), func(n devfleet.Node) bool { return n.Region != "iad" })...))
	w.contains(once("apps:-"), "--partial", fmt.Sprintf("(exit %d)", exit.Partial))
	w.contains(once("apps:-", "--partial"), "api=1 db=1 web=3 (exit 0)")
	w.contains(once("rows:-", "--socket", socket), "region node does not answer", fmt.Sprintf("(exit %d)", exit.Unanswered))
	w.change(1-iad, start("d", "db"))
	w.contains(func() string { return w.read("apps.out") + w.read("rows.out") }, "api=1 db=2 web=3 y z b_X3B a ")
	w.must(w.Start(ctx, plan.All()...))
	w.change(iad, devfleet.Change{ID: "z", Gone: true})
	w.contains(func() string { return w.read("apps.out") + w.read("rows.out") }, "api=1 db=2 web=2 y b_X3B a ")

	w.must(w.Kill(ctx, plan.Of(devfleet.Router)...))
	w.contains(once("apps:apps.out"), "nothing is known", fmt.Sprintf("(exit %d)", exit.Unanswered))
	w.must(follows.Process.Signal(os.Interrupt))
	if err := follows.Wait(); err != nil || w.read("apps.out") != "api=1 db=2 web=2 " {
		t.Errorf("at its end: %v; the file has %q", err, w.read("apps.out"))
	}
}

func TestABadTemplateIsReportedEverywhereAndBadNamesStayText(t *testing.T) {
	programOf(t, realproxy.Nginx)
	kinds := installed(t)
	w := newWorld(t, devfleet.Spec{Regions: []fleet.Region{"iad"}, Workers: 1, Globals: 1, Routers: 1})
	w.change(0, start("web-1", "web"))
	w.startHost(realproxy.Config{Proxies: kinds})
	w.publishBadNames()
	w.change(0, start("api-1", "api"))
	routes := func() string {
		for kind := range kinds {
			if check := w.host.Check(kind, w.Truth().Snapshot()); !check.OK {
				return check.Name + ": " + check.Detail
			}
		}
		return ""
	}
	w.eventually(routes)

	status := func() string { out, _ := w.firebreak("status"); return out }
	admin := func(path string) func() string {
		return func() string {
			resp, err := http.Get("http://" + w.host.Admin + path)
			w.must(err)
			defer resp.Body.Close()
			text, _ := io.ReadAll(resp.Body)
			return string(text)
		}
	}
	w.contains(func() string { return w.read("nginx/firebreak.conf") + w.read("haproxy/haproxy.cfg") }, "[::1]:1", "app_"+longName)
	good, file := w.read("nginx/nginx.conf.tmpl"), w.read("nginx/firebreak.conf")
	to := filepath.Join(w.dir, "nginx", "firebreak.conf")
	w.write("nginx/nginx.conf.tmpl", good+"no_such_directive;\n")
	w.contains(status, realproxy.EdgeName, to, `unknown directive "no_such_directive"`)
	w.contains(func() string { out, _ := w.firebreak("status", "--json"); return strings.ReplaceAll(out, " ", "") }, `"kind":"template"`, `"role":"edge"`)
	w.contains(admin("/readyz"), "ready\n", to, "no_such_directive")
	w.contains(admin("/metrics"), fmt.Sprintf("firebreak_edge_template_failing{file=%q} 1", to), "firebreak_edge_alarms 1")
	w.contains(func() string { return w.read("log") }, "level=ERROR", to, "no_such_directive")
	w.eventually(func() string { // each new attempt has the bad file in place for a moment
		if now := w.read("nginx/firebreak.conf"); now != file {
			return "the old file is not back:\n" + now
		}
		return routes()
	})
	w.write("nginx/nginx.conf.tmpl", good+"server { listen "+w.host.Admin+"; }\n") // the check passes, and the port is taken
	w.contains(status, to, "no new worker")
	w.write("nginx/nginx.conf.tmpl", good)
	w.eventually(func() string {
		if text := status(); !strings.HasPrefix(text, alarm.Calm) && strings.Contains(text, "template") || !strings.Contains(text, realproxy.EdgeName) {
			return text
		}
		return ""
	})
	if out, code := w.firebreak("config", "check", "--role", "edge", "edge.toml"); code != 0 {
		t.Errorf("config check: %s", out)
	}
	w.write("nginx/nginx.conf.tmpl", "{{end}}")
	if out, code := w.firebreak("config", "check", "--role", "edge", "edge.toml"); code != exit.Usage || !strings.Contains(out, "nginx.conf.tmpl:1") {
		t.Errorf("config check of a broken template: exit %d: %s", code, out)
	}
}

var longName = strings.Repeat("x", fleet.MaxAppName)

// publishBadNames publishes machines whose names are valid, and mean something to proxies. They
// have no port that answers.
func (w *world) publishBadNames() {
	const evil = `"; } {{ $x }} # '` + "`"
	metadata, _ := json.Marshal(map[string]string{evil: evil + "\n"})
	req := &regionv1.PublishRequest{}
	for i, app := range []string{longName, "no_app", "default", "true", "123", "localhost"} {
		req.Machines = append(req.Machines, &regionv1.Machine{
			Id: evil + app, App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED, Addresses: []string{fmt.Sprint("127.0.0.", i+2)}, Metadata: string(metadata),
			Services: []*regionv1.Service{{Name: "http", Port: 1, Protocol: evil + "\n"}, {Name: evil + "\n", Port: 1}},
		})
	}
	req.Machines[1].Addresses = []string{"::1"}
	req.Machines[2].Services = nil
	_, err := w.Daemon(w.Plan().Guests[0]).Publish(w.t.Context(), req)
	w.must(err)
}

func TestDevStartsAProxyForABrowser(t *testing.T) {
	programOf(t, realproxy.HAProxy)
	t.Parallel()
	binary := harness.Build(t, "cmd/firebreak")
	// With invented traffic, so small a fleet has no machine of web at times.
	trace := filepath.Join(t.TempDir(), "fleet.csv")
	if err := os.WriteFile(trace, []byte("id,app,create,delete\nm1,web,,\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	dev := func(kind, path string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), binary, "dev", "--data", filepath.Join(t.TempDir(), "dev"), "--edge", kind,
			"--regions", "iad", "--workers", "1", "--globals", "1", "--report", "report.json", "--exit-after", "2m",
			"--traffic", "off", "--trace", trace, "--trace-columns", "id=id,app=app,create=create,delete=delete")
		cmd.Dir, cmd.Env = t.TempDir(), []string{"PATH=" + path}
		return cmd
	}
	if out, err := dev("envoy", "/nowhere").CombinedOutput(); err == nil || !bytes.Contains(out, []byte("envoy is not installed")) {
		t.Errorf("%v:\n%s", err, out)
	}
	cmd, checks := dev("haproxy", os.Getenv("PATH")), &bytes.Buffer{}
	cmd.Stdout = checks
	progress, err := cmd.StderrPipe()
	if err = errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	opened := errors.New("dev has printed no address")
	for lines := bufio.NewScanner(progress); lines.Scan(); {
		t.Log(lines.Text())
		if _, port, found := strings.Cut(lines.Text(), "in a browser: http://web.localhost:"); found {
			_, opened = judge.Get(t.Context(), "127.0.0.1:"+strings.TrimSuffix(port, "/"), "web")
			_ = cmd.Process.Signal(os.Interrupt) // with --report, it checks itself before it ends
		}
	}
	if err := errors.Join(opened, cmd.Wait()); err != nil || !strings.Contains(checks.String(), "ok      proxy haproxy") {
		t.Errorf("%v:\n%s", err, checks)
	}
}
