package cli_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/region"
	daemon "github.com/firebreak-dev/firebreak/region/worker"
)

// wantText fails unless a command had the exit code, and printed the texts.
func wantText(t *testing.T, got outcome, code int, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if got.code != code || !strings.Contains(got.out+got.err, text) {
			t.Errorf("want exit %d and %q, got %v", code, text, got)
		}
	}
}

// lastCommand returns the arguments of the last command in a text.
func lastCommand(t *testing.T, text string) []string {
	t.Helper()
	i := strings.LastIndex(text, ": firebreak ")
	if i < 0 {
		t.Fatalf("no command in %q", text)
	}
	line, _, _ := strings.Cut(text[i:], "\n")
	return strings.Fields(line)[2:]
}

// runDaemon runs a daemon whose source lists the container web, and waits until it has published it.
// It compares its machines with the node's only when the node asks.
func (f *fleet) runDaemon(w *worker, instance string) (stop func()) {
	f.t.Helper()
	list := func(context.Context) ([]daemon.Machine, error) {
		return []daemon.Machine{{ID: "web", App: "web", Addresses: []string{"10.0.0.1"}, Instance: instance}}, nil
	}
	d, err := daemon.New(daemon.Config{Socket: w.socket, Compare: time.Hour, Sources: []daemon.Source{{Name: "docker", Local: true, Verify: true, List: list}}})
	if err != nil {
		f.t.Fatal(err)
	}
	stop = f.Go(d.Run)
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	if err := d.Sync(ctx); err != nil {
		f.t.Fatal(err)
	}
	return stop
}

func TestDrainOutlastsRestartsOfNodeAndDaemon(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	data := filepath.Join(t.TempDir(), "data")
	startNode := func() *worker {
		n := f.Node("iad", "w1", func(c *region.Config) { c.Data = data })
		return &worker{t: t, socket: n.Socket, stop: n.Stop}
	}
	w := startNode()
	stopDaemon := f.runDaemon(w, "first")
	w.says("drain web", 0, "web.w1.iad is drained", "firebreak undrain web.w1.iad")

	stopDaemon()
	w.stop()
	w = startNode()
	stopDaemon = f.runDaemon(w, "first")
	w.says("list --json", 0, `"routable":false`, `"why_not":["it is drained"],"drained":true`)
	w.says("undrain web", 0, "web.w1.iad is no longer drained")
	w.says("list --json", 0, `"routable":true`)

	w.says("drain web --json", 0, `{"ids":["web.w1.iad"],"changed":1,"unchanged":0,"points":["w1/`, `"drained":true`)
	stopDaemon()
	f.runDaemon(w, "second")
	w.says("list --json", 0, `"routable":true`, "second")
}

func TestWithdrawOfAListedMachineSuggestsADrainThatWorks(t *testing.T) {
	t.Parallel()
	f := newFleet(t)
	w := f.worker("iad", "w1")
	f.runDaemon(w, "first")
	at := []string{"--socket", w.socket}
	w.says("publish by-hand --app web", 0)
	if got := run(t, "", words("machine withdraw by-hand", at...)...); !ok(got) || got.err != "" {
		t.Errorf("a machine without a source: %v", got)
	}

	got := run(t, "", words("machine withdraw web.w1.iad --json", at...)...)
	wantText(t, got, 0, "the source docker will publish web.w1.iad again")
	if !strings.HasPrefix(got.out, `{"changed":1,`) || strings.Contains(got.out, "drain") {
		t.Errorf("the JSON changed: %v", got)
	}
	// A person is slower than the removal of the row.
	comesTo(t, func(o outcome) bool { return o.code == exit.NotFound }, words("machine get web.w1.iad", at...)...)
	wantText(t, run(t, "", append(lastCommand(t, got.err), at...)...), 0, "web.w1.iad is drained")
	w.says("get web.w1.iad", 0, "gets no traffic: it is drained")
	w.says("drain wbe", exit.NotFound, `"wbe" does not run on worker "w1"`)
}

func TestDrainFindsTheWorkerAndIsShownWithItsUndo(t *testing.T) {
	s := newServed(t, "ams", "iad")
	iad, ams := s.workers["iad"], s.workers["ams"]
	iad.says("publish a.iad-1.iad --app web --address 10.0.0.1", 0)
	ams.says("publish b --app web --address 10.0.0.2", 0)
	me := s.person()
	me.sees(func(o outcome) bool { return strings.Contains(o.out, "2 of 2 machines") }, "explain", "web")
	me.sees(reaches("iad-1"), "status", "-o", "json") // the command gets the workers' addresses from the same list
	me.sees(reaches("ams-1"), "status", "-o", "json")

	drained := me.acts(ok, "machine", "drain", "b", "a.iad-1.iad")
	wantText(t, drained, 0, "a.iad-1.iad is drained", "b is drained")
	const undo = "To send traffic to drained machines again: firebreak undrain machine/b\n"
	ams.says("list", 0, "  drained", undo)
	wantText(t, me.runs("machine", "get", "b"), 0, "gets no traffic: it is drained", undo)
	explained := me.sees(func(o outcome) bool { return strings.Contains(o.out, "0 of 2 machines") }, "explain", "web")
	wantText(t, explained, 0, "it is drained", "again: firebreak undrain ")
	me.sees(func(o outcome) bool { return strings.Contains(o.out, "drained machine b") }, "events")
	wantText(t, me.runs(lastCommand(t, drained.out)...), 0, "a.iad-1.iad is no longer drained", "b is no longer drained")

	wantText(t, me.runs("machine", "drain", "a"), exit.NotFound, "NAME.WORKER.REGION")
	wantText(t, me.on(iad).runs("machine", "drain", "a"), 0, "a.iad-1.iad is drained")
	wantText(t, me.on(iad).runs("machine", "drain", "b"), 0, "b is drained")
	ams.says("withdraw b", 0)
	wantText(t, me.runs("machine", "get", "b"), 0, "is still drained if it returns")
	wantText(t, me.runs("machine", "undrain", "b"), 0, "b is no longer drained")

	iad.says("publish twice --app api", 0)
	ams.says("publish twice --app api", 0)
	wantText(t, me.runs("machine", "drain", "twice"), exit.Failed, "several workers", "ams/ams-1 (--node "+ams.grpc+")")

	s.runDaemon(ams, "first")
	ams.says("withdraw web.ams-1.ams", 0)
	wantText(t, me.runs("machine", "drain", "web.ams-1.ams"), 0, "web.ams-1.ams is drained") // its id names its worker
}

func TestPublishedMachineCanRefuseToBeALastResort(t *testing.T) {
	t.Parallel()
	w := newFleet(t).worker("iad", "w1")
	w.says("publish plain --app pg --last-resort", 0)
	w.says("publish leader --app pg --last-resort=false", 0)
	w.says("list", 0, "LAST RESORT", "never")
	list := run(t, "", "machine", "list", "-o", "ndjson", "--socket", w.socket)
	wantText(t, list, 0, `"metadata":{"firebreak":{"last_resort":false,"fixed":true}},"last_resort":false`)
	file := filepath.Join(t.TempDir(), "machines")
	for _, step := range []struct{ value, want string }{{"false", "0 changed"}, {"true", "1 changed, 1 unchanged"}} {
		lines := strings.Replace(list.out, `,"last_resort":false`, `,"last_resort":`+step.value, 1)
		if err := os.WriteFile(file, []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
		w.says("publish -f "+file, 0, step.want)
	}
	w.says("get leader --json", 0, `"last_resort":true`)
}

func TestExplainPointsOutACheckThatPassesWithARedirect(t *testing.T) {
	t.Parallel()
	s := newServed(t, "iad")
	lines := `{"id":"a","app":"web","addresses":["10.0.0.1"],"health":"passing","metadata":{"firebreak":{"result":"HTTP 302, a redirect"}}}
		{"id":"b","app":"web","addresses":["10.0.0.2"],"health":"passing","metadata":{"firebreak":{"result":"HTTP 302"}}}`
	wantText(t, run(t, lines, "machine", "publish", "-f", "-", "--socket", s.workers["iad"].socket), 0, "4 changed") // with their health
	got := comesTo(t, func(o outcome) bool { return ok(o) && strings.Contains(o.out, "2 of 2") }, words("explain web", s.flags...)...)
	wantText(t, got, 0, "The check of a passes with a redirect", "'status'", "'header'")
}
