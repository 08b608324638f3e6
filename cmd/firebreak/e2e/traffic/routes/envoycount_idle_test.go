//go:build idle

package routes

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	otlp "go.opentelemetry.io/proto/slim/otlp/collector/logs/v1"
	commonv1 "go.opentelemetry.io/proto/slim/otlp/common/v1"
	logsv1 "go.opentelemetry.io/proto/slim/otlp/logs/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

func TestCountingCostsEnvoyLittle(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true})
	c := w.startCounter(t, realproxy.Envoy)
	t.Run("TheEdgeTakes10000TriesASecond", c.testManyTries)

	without := w.startFront(t, realproxy.Envoy, func(cfg *realproxy.Config) {
		cfg.Name = "edge-nginx" // a name that counter.counts ignores
		cfg.Routes.Domains = []string{c.domain}
	})
	without.setEnvoyTemplate(t, withoutLogs(t))
	without.http.await(t, c.to("shop", "/"), "200")
	compare := func(state string) {
		var counting, plain time.Duration
		const rounds = 5 // in turns, so that both meet the same noise
		for range rounds {
			counting += c.cpuPerRequest(t) / rounds
			plain += without.cpuPerRequest(t) / rounds
		}
		_, rss := real.Usage(c.ProxyPID())
		t.Logf("the edge %s: %v for a request, and %v without the log; Envoy has %d MiB", state, counting, plain, rss>>20)
		if counting > plain+plain/10 {
			t.Error("that is over a tenth more")
		}
	}
	compare("runs")
	before, err := os.ReadFile(c.proxyOutput())
	harness.Check(t, err)
	harness.Check(t, syscall.Kill(c.EdgePID(), syscall.SIGSTOP))
	compare("hangs")
	c.KillEdge()
	compare("is down")
	c.checkEnvoyIsQuiet(t, len(before))
}

// The example is the remedy for an Envoy with listeners of its own.
func TestTheExampleForEnvoyCounts(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true})
	web := &countedMachine{Machine: startMachine(t, "web", "")}
	w.publish(t, home, web.Machine)
	host, err := realproxy.Start(t.Context(), realproxy.Config{
		Fleet: w.Fleet, Binary: w.binary, Dir: t.TempDir(), Home: home, Proxies: map[realproxy.Kind]string{realproxy.Envoy: ""},
	})
	harness.Check(t, err)
	t.Cleanup(host.Close)
	c := &counter{front: &front{world: w, kind: realproxy.Envoy}}
	harness.Await(t, "a request is counted", func() error {
		listener{address: host.Addr(realproxy.Envoy)}.send(request{host: "web.test"})
		got, err := c.counts(t, web)
		if err == nil && (got.requests == 0 || got.errors > 0) {
			return fmt.Errorf("got %+v", got)
		}
		return err
	})
}

// cpuPerRequest sends small requests on kept connections, which makes the share of the log as large as it gets.
func (f *front) cpuPerRequest(t *testing.T) time.Duration {
	const clients, each = 4, 40
	transport := &http.Transport{MaxIdleConnsPerHost: clients}
	defer transport.CloseIdleConnections()
	before, err := bench.CPUTime(f.ProxyPID())
	harness.Check(t, err)
	var sending sync.WaitGroup
	for range clients {
		sending.Go(func() {
			req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+f.http.address, nil)
			req.Host = "shop." + f.domain
			for range each {
				resp, err := transport.RoundTrip(req)
				if err != nil || resp.StatusCode != http.StatusOK {
					t.Errorf("got %v, %v", resp, err)
					return
				}
				_, _ = io.Copy(io.Discard, resp.Body)
				_ = resp.Body.Close()
			}
		})
	}
	sending.Wait()
	after, err := bench.CPUTime(f.ProxyPID())
	harness.Check(t, err)
	return (after - before) / (clients * each)
}

// testManyTries plays Envoy's part, because one worker thread serves fewer requests.
func (c *counter) testManyTries(t *testing.T) {
	const batch, batches = 100, 1000 // 10 s
	line := fmt.Sprintf("firebreak.try 200 %s:%d %s/http/http", c.half.Addresses[0], c.half.Services[0].Port, c.half.App)
	record := &logsv1.LogRecord{TimeUnixNano: 1, Body: &commonv1.AnyValue{Value: &commonv1.AnyValue_StringValue{StringValue: line}}}
	scope := &logsv1.ScopeLogs{LogRecords: slices.Repeat([]*logsv1.LogRecord{record}, batch)}
	req := &otlp.ExportLogsServiceRequest{ResourceLogs: []*logsv1.ResourceLogs{{ScopeLogs: []*logsv1.ScopeLogs{scope}}}}
	socket := proxyconfig.EnvoySocket(filepath.Join(c.Dir, "envoy", "listeners.yaml"))
	conn, err := grpc.NewClient("unix:"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	harness.Check(t, err)
	defer conn.Close()

	c.awaitCounts(t, c.half, 0)
	cpuBefore, rssBefore := real.Usage(c.EdgePID())
	pace := time.NewTicker(10 * time.Millisecond)
	defer pace.Stop()
	begun := time.Now()
	for sent := 0; sent < batches; <-pace.C {
		for due := min(batches, int(time.Since(begun)/(10*time.Millisecond))); sent < due; sent++ {
			harness.Check(t, conn.Invoke(t.Context(), "/opentelemetry.proto.collector.logs.v1.LogsService/Export", req, &otlp.ExportLogsServiceResponse{}))
		}
	}
	c.half.got.Add(batch * batches)
	c.awaitCounts(t, c.half, 0)
	cpu, rss := real.Usage(c.EdgePID())
	took := time.Since(begun)
	t.Logf("%d tries in %v: the edge used %.1f %% of a core, and grew from %d to %d MiB",
		batch*batches, took, 100*float64(cpu-cpuBefore)/float64(took), rssBefore>>20, rss>>20)
	if rss-rssBefore > 32<<20 {
		t.Error("that is over 32 MiB more")
	}
}
