//go:build integration

package routes

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestProxiesCountTheRequestsOfEachMachine(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true})
	for _, kind := range kinds {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			c := w.startCounter(t, kind)
			c.http.await(t, c.to("last", "/"), "200")
			_, err := w.node(home).Withdraw(t.Context(), &regionv1.WithdrawRequest{Ids: []string{c.last.Id}})
			harness.Check(t, err)
			t.Run("ABadMachineIsWorseAndAGoodOneIsNot", c.testVerdict)
			c.http.await(t, c.to("last", "/"), "503") // early, because the router's figures follow slowly

			if kind == realproxy.Envoy { // the others are counted by package proxycount
				c.testEnvoyCounts(t)
				return
			}
			t.Run("AnswersFailedTriesAndClientsThatLeave", c.testOutcomes)
			t.Run("ARequestThatOutlastsAReload", c.testReload)
			t.Run("TheUsersLogHasItsOwnLines", c.testUsersLog)
			if kind == realproxy.Nginx {
				t.Run("EachAccessLogOfNginxStays", c.testNginxLogs)
			}
			t.Run("AnAppWithoutAMachine", c.testNoMachine)
			t.Run("AHungOrKilledEdgeCostsNothing", c.testWithoutEdge)
		})
	}
}

// counter is a front with apps of its own.
type counter struct {
	*front
	shop, half, doomed, last, good, bad *countedMachine
}

// countedMachine answers a request with the status in its path, or else with its own. It never answers /hang.
type countedMachine struct {
	*regionv1.Machine
	server  *httptest.Server
	got     atomic.Uint64
	hanging chan struct{} // gets a value for each request for /hang
}

func (w *world) startCounter(t *testing.T, kind realproxy.Kind, changes ...func(*realproxy.Config)) *counter {
	start := func(app string, status int) *countedMachine {
		m := &countedMachine{hanging: make(chan struct{}, 1)}
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			m.got.Add(1)
			if r.URL.Path == "/hang" {
				m.hanging <- struct{}{}
				<-r.Context().Done()
				return
			}
			answer := status
			_, _ = fmt.Sscanf(r.URL.Path, "/%d", &answer)
			w.WriteHeader(answer)
		}))
		t.Cleanup(s.Close)
		m.server = s
		m.Machine = machineAt(t, s.Listener.Addr().String(), app+"-"+string(kind), "", app+"."+string(kind)+".test")
		return m
	}
	c := &counter{
		shop: start("shop", 200), half: start("half", 200), doomed: start("half", 200), last: start("last", 200),
		good: start("mixed", 200), bad: start("mixed", 500),
	}
	w.publish(t, home, c.shop.Machine, c.half.Machine, c.doomed.Machine, c.last.Machine, c.good.Machine, c.bad.Machine)
	c.front = w.startFront(t, kind, append(changes, func(cfg *realproxy.Config) {
		cfg.AccessLog = true
		cfg.Routes.Domains = []string{string(kind) + ".test"}
	})...)
	c.http.await(t, c.to("shop", "/"), "200")
	harness.Await(t, "the edge counts", func() error { _, err := c.counts(t, c.shop); return err })
	return c
}

func (c *counter) to(name, target string) request {
	return request{host: name + "." + c.domain, target: target}
}

type counts struct{ requests, errors uint64 }

// counts returns what the edge has counted for a machine, or why it does not count.
func (c *counter) counts(t *testing.T, m *countedMachine) (counts, error) {
	resp, err := c.world.node(home).AskEdges(t.Context(), &regionv1.AskEdgesRequest{
		Question:     &regionv1.EdgeQuestion{App: m.App, Worker: string(c.world.Plan().In(home)[0].Name), Ids: []string{m.Id}, Counts: true},
		IgnoredEdges: c.otherEdges(),
	})
	if err != nil || len(resp.GetAnswers()) != 1 || resp.Answers[0].GetCounts().GetSeries() == 0 {
		return counts{}, fmt.Errorf("no counts: %v, %v", resp, err)
	}
	return counts{resp.Answers[0].Counts.GetRequests(), resp.Answers[0].Counts.GetErrors()}, nil
}

func (c *counter) otherEdges() (names []string) {
	for _, kind := range kinds {
		if kind != c.kind {
			names = append(names, "edge-"+string(kind))
		}
	}
	return names
}

// awaitCounts waits until the edge has counted all that a machine has got, and some errors.
func (c *counter) awaitCounts(t *testing.T, m *countedMachine, wantErrors uint64) {
	t.Helper()
	harness.Await(t, "the counts of "+m.App, func() error {
		got, err := c.counts(t, m)
		if want := (counts{m.got.Load(), wantErrors}); err == nil && got != want {
			return fmt.Errorf("got %+v, want %+v", got, want)
		}
		return err
	})
}

// startHanging sends a request that gets no answer, and returns a function that gives it up.
func (c *counter) startHanging(t *testing.T) (giveUp func()) {
	conn, err := c.http.dial("")
	harness.Check(t, err)
	_, err = fmt.Fprintf(conn, "GET /hang HTTP/1.1\r\nHost: shop.%s\r\n\r\n", c.domain)
	harness.Check(t, err)
	<-c.shop.hanging
	return func() { harness.Check(t, conn.Close()) }
}

// align makes the machine's own count that of the edge, which may have missed the requests at its start.
func (c *counter) align(t *testing.T, m *countedMachine) (errorsBefore uint64) {
	before, err := c.counts(t, m)
	harness.Check(t, err)
	harness.Check(t, c.http.check(c.to("shop", "/500"), "500"))
	harness.Await(t, "a first error", func() error {
		got, err := c.counts(t, m)
		m.got.Store(got.requests)
		return errors.Join(err, oneOf("errors", fmt.Sprint(got.errors), fmt.Sprint(before.errors+1)))
	})
	return before.errors + 1
}

func (c *counter) testOutcomes(t *testing.T) {
	before := c.align(t, c.shop)
	for _, status := range []string{"200", "200", "404", "500", "503"} {
		harness.Check(t, c.http.check(c.to("shop", "/"+status), status))
		harness.Check(t, c.private.check(request{host: c.shop.App + ".firebreak.internal", target: "/" + status}, status))
	}
	c.awaitCounts(t, c.shop, before+4)
	c.startHanging(t)()
	c.awaitCounts(t, c.shop, before+5)

	c.doomed.server.Close()
	harness.Await(t, "a refused try is an error of its machine", func() error {
		harness.Check(t, c.http.check(c.to("half", "/"), "200"))
		got, err := c.counts(t, c.doomed)
		if err == nil && (got.errors == 0 || got.errors != got.requests) {
			return fmt.Errorf("got %+v", got)
		}
		return err
	})
	c.awaitCounts(t, c.half, 0)
}

func (c *counter) testReload(t *testing.T) {
	before := c.align(t, c.shop)
	giveUp := c.startHanging(t)
	c.world.publish(t, home, asAdmin(startMachine(t, "new", "", "new."+c.domain+"=admin")))
	c.http.await(t, c.to("new", "/"), "new")
	harness.Check(t, c.http.check(c.to("shop", "/500"), "500"))
	c.awaitCountsBeside(t, 1, before+1)
	giveUp()
	c.awaitCounts(t, c.shop, before+2)
}

// awaitCountsBeside is awaitCounts while some requests of shop are open.
func (c *counter) awaitCountsBeside(t *testing.T, open, wantErrors uint64) {
	c.shop.got.Add(-open)
	defer c.shop.got.Add(open)
	c.awaitCounts(t, c.shop, wantErrors)
}

func (c *counter) testNoMachine(t *testing.T) {
	harness.Await(t, "the router knows of errors", func() error {
		if err := c.http.check(c.to("last", "/"), "503"); err != nil {
			return err
		}
		families, err := c.world.Registry(c.world.Plan().Of(devfleet.Router)[0]).Gather()
		for _, family := range families {
			for _, m := range family.GetMetric() {
				isErrors := family.GetName() == "firebreak_router_request_errors_per_second"
				if isErrors && m.GetLabel()[0].GetValue() == c.last.App && m.GetGauge().GetValue() > 0 {
					return nil
				}
			}
		}
		return errors.Join(err, errors.New("it has none"))
	})
}

func (c *counter) testVerdict(t *testing.T) {
	stop := make(chan struct{})
	var sending sync.WaitGroup
	defer sending.Wait()
	defer close(stop)
	sending.Go(func() {
		pace := time.NewTicker(20 * time.Millisecond)
		defer pace.Stop()
		for {
			select {
			case <-stop:
				return
			case <-pace.C:
				c.http.send(c.to("mixed", "/"))
			}
		}
	})
	var judging sync.WaitGroup
	defer judging.Wait()
	for m, want := range map[*countedMachine]string{c.bad: "worse", c.good: "good"} {
		args := []string{"wait", "--verdict", m.Id, "--json", "--socket", c.world.Socket(c.world.Plan().In(home)[0])}
		for _, name := range c.otherEdges() {
			args = append(args, "--ignore-edge", name)
		}
		judging.Go(func() {
			out, err := exec.CommandContext(t.Context(), c.world.binary, args...).Output()
			if !strings.Contains(string(out), `"outcome":"`+want+`"`) {
				t.Errorf("want the verdict %s, got %s, %v", want, out, err)
			}
		})
	}
}

// awaitLine sends a request with a mark, and returns the one line that the user's log gets for it.
func (c *counter) awaitLine(t *testing.T, path, host, mark string) (line string) {
	t.Helper()
	c.http.send(request{host: host, target: "/" + mark})
	harness.Await(t, "one line in "+path, func() error {
		text, err := os.ReadFile(path)
		lines := slices.DeleteFunc(strings.Split(string(text), "\n"), func(l string) bool { return !strings.Contains(l, mark) })
		line = strings.Join(lines, "\n")
		return errors.Join(err, oneOf("lines", fmt.Sprint(len(lines)), "1"))
	})
	return line
}

// usersLines are the proxies' usual formats.
var usersLines = map[realproxy.Kind]string{
	realproxy.Caddy:   `^\{"level":"info".*"host":"own.test".*"status":204,"resp_headers":\{[^{}]*\}\}$`,
	realproxy.HAProxy: `^[\d.:]+ \[.*\] firebreak_public pool_shop\S+ \S+ 200 .* "GET /mine HTTP/1.1"$`,
	realproxy.Nginx:   `^[\d.]+ - - \[.*\] "GET /mine HTTP/1.1" 200 0 "-" "-"$`,
	realproxy.Traefik: `^[\d.]+ - - \[.*\] "GET /mine HTTP/1.1" 200 0 "-" "-" \d+ "firebreak-route-shop\S+" "http://[\d.:]+" \d+ms$`,
}

func (c *counter) testUsersLog(t *testing.T) {
	host := "shop." + c.domain
	if c.kind == realproxy.Caddy {
		host = realproxy.OwnCaddySite
	}
	if line := c.awaitLine(t, c.AccessLog(), host, "mine"); !regexp.MustCompile(usersLines[c.kind]).MatchString(line) {
		t.Errorf("the user's log has %q", line)
	}
	key, err := os.ReadFile(filepath.Join(c.Dir, "data", "count-key"))
	harness.Check(t, err)
	for _, path := range []string{c.AccessLog(), c.proxyOutput()} {
		text, err := os.ReadFile(path)
		harness.Check(t, err)
		// Traefik logs a reading that comes before it has loaded the routes.
		if line := regexp.MustCompile(`.*(` + string(key) + `|/metrics HTTP/1.1" 200|"logger":"http.log.access").*`).Find(text); line != nil {
			t.Errorf("counting shows in %s: %s", path, line)
		}
	}
}

func (c *counter) proxyOutput() string { return filepath.Join(c.Dir, string(c.kind), "log") }

// It also runs the remedies that the edge names.
func (c *counter) testNginxLogs(t *testing.T) {
	awaitReason := func(want string) {
		harness.Await(t, "the reason "+want, func() error {
			if _, err := c.counts(t, c.shop); err == nil || !strings.Contains(err.Error(), want) {
				return fmt.Errorf("got %v", err)
			}
			return nil
		})
	}
	awaitCounting := func() {
		harness.Await(t, "the edge counts", func() error { _, err := c.counts(t, c.shop); return err })
		before, _ := c.counts(t, c.shop)
		harness.Await(t, "a further request", func() error {
			c.http.send(c.to("shop", "/"))
			if got, err := c.counts(t, c.shop); err != nil || got.requests == before.requests {
				return fmt.Errorf("got %+v, %v", got, err)
			}
			return nil
		})
	}
	dir := filepath.Join(c.Dir, "nginx")
	main, err := os.ReadFile(filepath.Join(dir, "nginx.conf"))
	harness.Check(t, err)
	directive := "access_log " + c.AccessLog() + ";"
	writeFile(t, dir, "nginx.conf", strings.Replace(string(main), directive, "", 1))
	awaitReason("default access log")
	writeFile(t, dir, "nginx.conf", strings.Replace(string(main), directive, "access_log off;", 1))
	awaitCounting()

	settings := "shop." + c.domain + ".conf"
	writeFile(t, c.Routes.Settings, settings, "access_log off;\n")
	awaitReason("access_log /dev/null")
	own := filepath.Join(dir, "shop.log")
	writeFile(t, c.Routes.Settings, settings, "access_log "+own+";\nadd_header X-Setting yes;\n")
	harness.Await(t, "the settings apply", func() error { return oneOf("X-Setting", c.http.send(c.to("shop", "/")).Get("X-Setting"), "yes") })
	awaitCounting()
	c.awaitLine(t, own, "shop."+c.domain, "routed")
}

func (c *counter) testWithoutEdge(t *testing.T) {
	complaints := func() (lines []string) {
		text, err := os.ReadFile(c.proxyOutput())
		harness.Check(t, err)
		return slices.DeleteFunc(strings.Split(string(text), "\n"), func(l string) bool { return strings.Contains(l, " firebreak_public ") })
	}
	sendMany := func(state string) {
		before := complaints()
		var clients sync.WaitGroup
		for range 4 {
			clients.Go(func() {
				for range 100 {
					if err := c.http.check(c.to("shop", "/"), "200"); err != nil {
						t.Errorf("the edge is %s: %v", state, err)
						return
					}
				}
			})
		}
		clients.Wait()
		c.http.send(request{host: "other.test"})
		if more := complaints()[len(before)-1:]; len(more) > 10 { // a reload may still be ending
			t.Errorf("the edge is %s, and the proxy has written %d lines, such as %q", state, len(more), more[len(more)/2])
		}
	}
	harness.Check(t, syscall.Kill(c.EdgePID(), syscall.SIGSTOP))
	sendMany("hung")
	c.KillEdge()
	sendMany("killed")

	harness.Check(t, c.StartEdge(t.Context()))
	harness.Await(t, "the edge counts again", func() error { _, err := c.counts(t, c.shop); return err })
	c.align(t, c.shop)
	if got, _ := c.counts(t, c.shop); got != (counts{1, 1}) {
		t.Errorf("after its start, the edge has counted %+v, want only the last request", got)
	}
}
