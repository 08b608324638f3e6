//go:build integration

package e2e

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// webHost is a worker with one machine of the app web.
type webHost struct {
	*harness.Host
	broken   atomic.Bool  // the machine answers with status 500
	requests atomic.Int64 // without checks
}

func (h *webHost) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/health" {
		h.requests.Add(1)
	}
	judge.Machine{App: "web", Region: "iad", Worker: fleet.Worker(h.Name)}.Identify(w.Header())
	if h.broken.Load() {
		w.WriteHeader(http.StatusInternalServerError)
	}
	_, _ = io.Copy(w, r.Body)
}

func (h *webHost) deploy(t *testing.T) {
	listener, err := h.Listen(h.IP + ":8000")
	harness.Check(t, err)
	server := &http.Server{Handler: h}
	go server.Serve(listener)
	t.Cleanup(func() { _ = server.Close() })
	h.Write(t, "services/web.toml", "app = 'web'\nport = 8000\ncheck = 'http:/health'\n")
}

// webProxy is nginx at an edge of the region.
type webProxy struct {
	t     *testing.T
	file  string
	route judge.Route
}

func startWebProxy(t *testing.T, f *harness.Fleet) *webProxy {
	edge := f.AddHost("edge")
	edge.Prepare(t, f.Operator.Token(t, "--role", "edge", "--region", "iad"))
	address := edge.IP + ":8080"
	templates, stop, err := realproxy.StartBeside(t.Context(), edge.Dir, nil, map[realproxy.Kind]string{realproxy.Nginx: address})
	harness.Check(t, err)
	t.Cleanup(stop)
	edge.ListApps(t, "*")
	edge.AddTemplates(t, templates...)
	t.Cleanup(edge.KillAll) // before nginx stops
	edge.Start(t, "edge")
	return &webProxy{t, templates[0].To, judge.Route{Proxy: "nginx", Region: "iad", App: "web", Send: judge.HTTP(address, judge.Request{})}}
}

// await waits until the proxy has a host's machine as a "server" or a "backup", or it is "absent". Only a
// server may get any of 30 requests in a row, and none may fail.
func (p *webProxy) await(h *webHost, want string) {
	p.t.Helper()
	line := regexp.MustCompile(`server ` + regexp.QuoteMeta(h.IP) + `:8000.*;`)
	harness.Await(p.t, h.Name+" is "+want, func() error {
		text, _ := os.ReadFile(p.file) // it may not exist yet
		got := "absent"
		if found := line.FindString(string(text)); strings.Contains(found, "backup") {
			got = "backup"
		} else if found != "" {
			got = "server"
		}
		if got != want {
			return errors.New("it is " + got)
		}
		if n, err := p.send(h, 30); err != nil || (n > 0) != (want == "server") {
			return errors.Join(err, fmt.Errorf("it got %d requests", n))
		}
		return nil
	})
}

// send sends requests, and returns how many of them reached a host.
func (p *webProxy) send(h *webHost, count int) (int64, error) {
	before := h.requests.Load()
	var log judge.Log
	for range count {
		log.Record(p.route.Try(p.t.Context()))
	}
	return h.requests.Load() - before, log.Results().Check()
}

func awaitDiskAlarm(t *testing.T, operator *harness.Host) (found alarm.Alarm) {
	harness.AwaitCommands(t, "status says what the full disk does to traffic", func() error {
		var status struct{ Attention []alarm.Alarm }
		result := operator.Try(t, "status", "-o", "json")
		if err := json.Unmarshal([]byte(result.Out), &status); err != nil {
			return err
		}
		for _, found = range status.Attention {
			if found.Cause == alarm.DiskUnwritable && strings.Contains(found.Text, "backups") {
				return nil
			}
		}
		return errors.New(result.String())
	})
	return found
}

// pinLog reads a host's database until the returned function is called. Meanwhile SQLite reuses no part
// of its log, so every write needs free space.
func pinLog(t *testing.T, h *harness.Host) (end func()) {
	db, err := sql.Open("sqlite3", "file:"+h.Path("region/node.db")+"?mode=ro")
	harness.Check(t, err)
	t.Cleanup(func() { _ = db.Close() })
	tx, err := db.BeginTx(t.Context(), nil)
	harness.Check(t, err)
	var tables int
	harness.Check(t, tx.QueryRow("SELECT count(*) FROM sqlite_schema").Scan(&tables))
	return func() { harness.Check(t, errors.Join(tx.Rollback(), db.Close())) }
}

// keepFull takes all space of a disk, as a runaway program does. After a single Fill, the node would drop
// its queue of checkpoints, and then have room.
func keepFull(t *testing.T, disk diskfault.Small) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var filling sync.WaitGroup
	filling.Go(func() {
		for backoff.Wait(ctx, 100*time.Millisecond) == nil {
			if _, err := disk.Fill(); err != nil {
				t.Error(err)
			}
		}
	})
	stop = func() {
		cancel()
		filling.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestAHostWithAFullDiskLosesItsTrafficAndCanBeDrained(t *testing.T) {
	t.Parallel()
	if _, err := realproxy.Nginx.Program(); err != nil {
		need.Missing(t, "%v", err)
	}
	f := harness.New(t)
	f.AddHost("first").Init(t)
	ops := f.Operator
	token := ops.Token(t, "--region", "iad")
	var hosts []*webHost
	for i := range 4 {
		hosts = append(hosts, &webHost{Host: f.AddHost(fmt.Sprint("w", i+1))})
	}
	full := hosts[0]
	const id = "web.w1.iad"
	onHost := func(args ...string) string { // an installed host has the default socket
		return full.Run(t, append(args, "--socket", full.Socket())...).Out
	}
	disk := diskfault.MountTmpfs(t, full.Path("region"))
	full.Join(t, token, "--files")
	unpin := pinLog(t, full.Host)
	for _, h := range hosts[1:] {
		h.Join(t, token, "--files")
	}
	proxy := startWebProxy(t, f)
	for _, h := range hosts[:3] {
		h.deploy(t)
	}
	for _, h := range hosts[:3] {
		proxy.await(h, "server")
	}

	free, err := disk.Fill()
	harness.Check(t, err)
	full.broken.Store(true)
	proxy.await(full, "backup")
	hosts[3].deploy(t)
	proxy.await(hosts[3], "server") // the edge follows a node that has the new row
	if n, err := proxy.send(full, 200); n > 0 || err != nil {
		t.Errorf("the host got %d of 200 requests: %v", n, err)
	}
	const unknown = "Last check of " + id + ": unknown, because its node cannot write"
	ops.Observe(t, `(?s)after the others: its node cannot write.*`+unknown, "explain", "web")
	ops.Observe(t, unknown, "machine", "get", id)

	ops.Run(t, "machine", "drain", id)
	proxy.await(full, "absent")
	ops.Run(t, "machine", "undrain", id)
	proxy.await(full, "backup")

	for _, step := range awaitDiskAlarm(t, ops).Steps {
		switch {
		case step.Host == "iad/w1":
			onHost(step.Command[1:]...)
		case len(step.Command) > 0:
			ops.Run(t, step.Command[1:]...)
		}
	}
	ops.Observe(t, `(?s)draining.*`+unknown, "machine", "get", id)
	if out := onHost("machine", "drain", "web"); strings.Contains(out, "warning") {
		t.Errorf("the drain is not saved: %s", out)
	}
	proxy.await(full, "absent")

	full.Kill("region")
	unpin()
	harness.Check(t, free())
	full.Start(t, "region")
	const rows = "SELECT w.state, m.metadata FROM fleet_workers w JOIN fleet_machines m USING (worker) WHERE worker = 'w1'"
	ops.Observe(t, `draining.*"drained":true`, "query", rows)
	ops.Observe(t, "Last check of "+id+": HTTP 500", "machine", "get", id) // the failure is written at last
	full.broken.Store(false)
	ops.Observe(t, `(?s)drained, draining.*Last check of `+id+`: HTTP 200`, "machine", "get", id)
	onHost("machine", "undrain", "web")
	proxy.await(full, "backup")
	onHost("worker", "undrain")
	proxy.await(full, "server")

	stop := keepFull(t, disk) // this time, it needs no command and no restart
	proxy.await(full, "backup")
	stop()
	harness.Check(t, free())
	proxy.await(full, "server")
}
