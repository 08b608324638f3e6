//go:build integration

package prometheus

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/checkpointcmd"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cli"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/devcmd"
	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// TestMain lets the test binary stand in for the program, as the process that makes checkpoints.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || strings.HasPrefix(os.Args[1], "-") {
		os.Exit(m.Run())
	}
	os.Exit(cli.Main(context.Background(), cli.Config{
		Args: os.Args[1:], In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Version: "test", Extra: []*cobra.Command{checkpointcmd.Command()},
	}))
}

// firebreak runs a command in this process.
func firebreak(ctx context.Context, args ...string) (string, int) {
	var out bytes.Buffer
	code := cli.Main(ctx, cli.Config{Args: args, In: strings.NewReader(""), Out: &out, Err: &out, Version: "test", Extra: []*cobra.Command{devcmd.Command("test")}})
	return out.String(), code
}

// startDev runs a fleet until the test ends.
func startDev(t *testing.T) (dir string, d devfile.Dev) {
	t.Helper()
	parent, err := os.MkdirTemp("", "prom") // the paths of sockets are short
	if err != nil {
		t.Fatal(err)
	}
	dir = filepath.Join(parent, "dev")
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan string, 1)
	go func() {
		out, _ := firebreak(ctx, "dev", "--data", dir, "--regions", "ams,iad", "--workers", "2", "--globals", "1", "--traffic", "20/s", "--requests", "off",
			"--checkpoints", filepath.Join(parent, "copies"))
		ended <- out
	}()
	t.Cleanup(func() {
		stop()
		if out := <-ended; t.Failed() {
			t.Log(out)
		}
		_ = os.RemoveAll(parent)
	})
	harness.Await(t, "the fleet is ready", func() (err error) { d, err = devfile.Read(dir); return err })
	return dir, d
}

// prometheus is a running one.
type prometheus struct {
	t    *testing.T
	base string
	told *alertmanager
}

// startPrometheus runs the one of the host with the files of deploy, in which only
// addresses, paths and times are others.
func startPrometheus(t *testing.T, d devfile.Dev) prometheus {
	t.Helper()
	router := d.Of("router")[0]
	told := startAlertmanager(t)
	h := harness.New(t).AddHost("monitor")
	address, err := loopback.Free()
	if err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(string) string{
		"prometheus.yml": strings.NewReplacer("127.0.0.1:7603", router.HTTP, "/etc/prometheus/ca.pem", d.Operator.CA, "/etc/prometheus/prometheus.pem", d.Operator.Cert,
			"/etc/prometheus/prometheus.key", d.Operator.Key, "scrape_interval: 15s", "scrape_interval: 1s\n  evaluation_interval: 1s",
			"127.0.0.1:9093", told.address, "# http.listen of a router", "\n        refresh_interval: 1s").Replace,
		"alerts.yml": func(s string) string { return regexp.MustCompile(`for: \w+`).ReplaceAllString(s, "for: 0s") },
	} {
		data, err := os.ReadFile(deployed + "prometheus/" + name)
		harness.Check(t, err)
		h.Write(t, name, change(string(data)))
	}
	h.Launch(t, "prometheus", h.Exec("prometheus", "--config.file="+h.Path("prometheus.yml"), "--storage.tsdb.path="+h.Path("data"), "--web.listen-address="+address))
	return prometheus{t, "http://" + address, told}
}

// alertmanager is one that remembers which alerts it was sent.
type alertmanager struct {
	address string

	mu    sync.Mutex
	names map[string]bool
}

func startAlertmanager(t *testing.T) *alertmanager {
	a := &alertmanager{names: map[string]bool{}}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var sent []struct{ Labels map[string]string }
		if err := json.NewDecoder(r.Body).Decode(&sent); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, one := range sent {
			a.names[one.Labels["alertname"]] = true
		}
	}))
	t.Cleanup(srv.Close)
	a.address = srv.Listener.Addr().String()
	return a
}

func (a *alertmanager) was(name string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.names[name]
}

func (p prometheus) get(path string, into any) error {
	res, err := http.Get(p.base + path)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	return json.NewDecoder(res.Body).Decode(into)
}

// has returns an error unless a query returns something.
func (p prometheus) has(query string) error {
	var out struct {
		Error string
		Data  struct{ Result []json.RawMessage }
	}
	if err := p.get("/api/v1/query?query="+url.QueryEscape(query), &out); err != nil {
		return err
	}
	if out.Error != "" || len(out.Data.Result) == 0 {
		return fmt.Errorf("%s gives nothing %s", query, out.Error)
	}
	return nil
}

// failures says why targets are not scraped.
func (p prometheus) failures() string {
	var out struct {
		Data struct {
			ActiveTargets []struct{ ScrapeURL, LastError string }
		}
	}
	if err := p.get("/api/v1/targets", &out); err != nil {
		return err.Error()
	}
	return fmt.Sprint(out.Data.ActiveTargets)
}

// firing lists the alerts that fire now.
func (p prometheus) firing() (string, error) {
	var out struct {
		Data struct {
			Alerts []struct{ Labels map[string]string }
		}
	}
	err := p.get("/api/v1/alerts", &out)
	var names []string
	for _, a := range out.Data.Alerts {
		if a.Labels["app"] != "" {
			continue // the rules do not wait here, so every simulated app that starts is short
		}
		names = append(names, a.Labels["alertname"]+" "+a.Labels["region"]+a.Labels["node"])
	}
	return strings.Join(names, ", "), err
}

// fires waits until an alert fires. It is given as in the result of firing.
func (p prometheus) fires(alert string) {
	p.t.Helper()
	harness.Await(p.t, alert, func() error {
		names, err := p.firing()
		if !strings.Contains(names, alert) {
			err = fmt.Errorf("%s: %w", names, errors.Join(err, errors.New("it does not fire")))
		}
		return err
	})
}

// doubles has two workers, and then two regions, run one machine, and ends each as the
// section of its alert says.
func (p prometheus) doubles(dir string) {
	at := func(worker string, args ...string) {
		p.t.Helper()
		if out, code := firebreak(p.t.Context(), append(args, "--dev", dir, "--node", worker)...); code != exit.Complete {
			p.t.Fatalf("%v at %s: %s", args, worker, out)
		}
	}
	ends := func(worker string) { // unless dev's daemon has: it lists what it runs when a copy is to stop
		p.t.Helper()
		out, code := firebreak(p.t.Context(), "machine", "withdraw", "twin", "--dev", dir, "--node", worker)
		if code != exit.Complete && code != exit.NotFound {
			p.t.Fatalf("withdraw at %s: %s", worker, out)
		}
	}
	watching, enough := context.WithCancel(p.t.Context())
	defer enough()
	go firebreak(watching, "watch", "twice", "--dev", dir)
	for _, worker := range []string{"ams/ams-1", "ams/ams-2"} {
		at(worker, "machine", "publish", "twin", "--app", "twice", "--address", "192.0.2.1")
	}
	p.fires("FirebreakMachinesContested ams")
	at("ams/ams-2", "machine", "takeover", "twin")
	ends("ams/ams-1")
	at("iad/iad-1", "machine", "publish", "twin", "--app", "twice", "--address", "192.0.2.1")
	p.fires("FirebreakMachinesInSeveralRegions")
	ends("iad/iad-1")
	harness.Await(p.t, "it is over", func() error {
		names, err := p.firing()
		if err == nil && names != "" {
			err = errors.New(names)
		}
		return err
	})
	ends("ams/ams-2")
}

func needPrometheus(t *testing.T) {
	t.Helper()
	need.Program(t, "prometheus")
}

func TestPrometheusFindsTheFleetAndItsAlertsFire(t *testing.T) {
	needPrometheus(t)
	dir, d := startDev(t)
	killEdge := startEdge(t, dir, d)
	p := startPrometheus(t, d)
	harness.Await(t, "every process is found and scraped", func() error {
		want := len(d.Of("region")) + len(d.Of("global")) + len(d.Of("router")) + 1 // the edge
		if err := p.has(fmt.Sprintf(`count(up{job="firebreak"} == 1) == %d`, want)); err != nil {
			return fmt.Errorf("%w: %s", err, p.failures())
		}
		return nil
	})
	machines := prometheus{t: t, base: "http://" + d.Of("router")[0].HTTP}
	harness.Await(t, "the machines are found by the port that they serve", func() error {
		var found []struct {
			Targets []string
			Labels  map[string]string
		}
		if err := machines.get("/api/v1/targets/machines?service=http", &found); err != nil {
			return err
		}
		if len(found) == 0 || len(found[0].Targets) != 1 || found[0].Labels["machine"] == "" || found[0].Labels["region"] == "" {
			return fmt.Errorf("found %v", found)
		}
		return nil
	})
	p.panelsHaveData("timeseries")
	quiet := func() error {
		names, err := p.firing()
		if err == nil && names != "" {
			err = fmt.Errorf("%s", names)
		}
		return err
	}
	harness.Await(t, "nothing fires while all is well", quiet)
	p.losesEdge(dir, killEdge)
	p.appFallsShort(dir)
	p.doubles(dir)
	harness.Await(t, "what was ended fires no more", quiet)
	if out, code := firebreak(t.Context(), "dev", "ctl", "--data", dir, "kill", "region", "ams"); code != 0 {
		t.Fatal(out)
	}
	harness.Await(t, "the region that is down is one alert, and somebody is told", func() error {
		names, err := p.firing()
		if err != nil || !strings.Contains(names, "FirebreakRegionNotCovered ams") || strings.Contains(names, "FirebreakNodeDown") || !p.told.was("FirebreakRegionNotCovered") {
			return fmt.Errorf("%s fires, %v", names, err)
		}
		return nil
	})
	if out, code := firebreak(t.Context(), "dev", "ctl", "--data", dir, "heal"); code != 0 {
		t.Fatal(out)
	}
	harness.Await(t, "the alerts clear", quiet)
}
