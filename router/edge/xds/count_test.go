package xds_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	otlp "go.opentelemetry.io/proto/slim/otlp/collector/logs/v1"
	commonv1 "go.opentelemetry.io/proto/slim/otlp/common/v1"
	logsv1 "go.opentelemetry.io/proto/slim/otlp/logs/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/pooltest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/poolstream"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
	"github.com/firebreak-dev/firebreak/router/edge/xds"
)

// startCounting starts a server that also serves pools. The channel gets its counts.
func startCounting(t *testing.T, listeners string) (*fixture, <-chan string) {
	f := &fixture{t: t}
	f.catalog, _ = routertest.Start(t).Catalog(catalog.Config{})
	counted := make(chan string, 16) // more than any test sends
	f.onCount = func(app string, at netip.AddrPort, requests, errors uint64) {
		counted <- fmt.Sprintf("%s %v %d/%d", app, at, errors, requests)
	}
	pools := poolstream.New(poolstream.Config{Catalog: f.catalog})
	return serve(f, xds.Config{ListenersFile: listeners, Pools: pools}), counted
}

// logLines sends lines as Envoy does.
func (f *fixture) logLines(lines ...string) error {
	scope := &logsv1.ScopeLogs{}
	for _, line := range lines {
		body := &commonv1.AnyValue{Value: &commonv1.AnyValue_StringValue{StringValue: line}}
		scope.LogRecords = append(scope.LogRecords, &logsv1.LogRecord{Body: body})
	}
	req := &otlp.ExportLogsServiceRequest{ResourceLogs: []*logsv1.ResourceLogs{{ScopeLogs: []*logsv1.ScopeLogs{scope}}}}
	return f.conn.Invoke(f.t.Context(), "/opentelemetry.proto.collector.logs.v1.LogsService/Export", req, &otlp.ExportLogsServiceResponse{})
}

func (f *fixture) awaitNotCounting(part string) {
	f.t.Helper()
	routertest.Eventually(f.t, part, func() string {
		if reason := f.server.NotCounting(); part == "" || !strings.Contains(reason, part) {
			return reason
		}
		return part
	})
}

func TestEachLoggedTryIsCountedForItsAppAndAddress(t *testing.T) {
	f, counted := startCounting(t, "")
	for line, want := range map[string]string{
		"499 10.0.0.1:80 web":                                "web 10.0.0.1:80 0/1",
		"101 10.0.0.1:80 web/http/http":                      "web 10.0.0.1:80 0/1",
		"500 [fd00::1]:81 web+*.shop.test/admin/h2c,foreign": "web [fd00::1]:81 1/1",
		"0 10.0.0.1:80 web+blue":                             "web 10.0.0.1:80 1/1",
		"503 - web/http/http":                                "web invalid AddrPort 1/1",
	} {
		if err := f.logLines("firebreak.try 200 10.0.0.9:80 first", "firebreak.try "+line); err != nil {
			t.Fatal(err)
		}
		<-counted
		if got := <-counted; got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestAnotherLogIsRefused(t *testing.T) {
	f, counted := startCounting(t, "")
	for _, line := range []string{"", "200 10.0.0.1:80 web", "firebreak.try 200 web"} {
		if err := f.logLines(line); status.Code(err) != codes.InvalidArgument || len(counted) > 0 {
			t.Errorf("%q: %d counts, and %v", line, len(counted), err)
		}
	}
}

func TestAnEnvoyWithItsOwnListenersCountsOnceItLogs(t *testing.T) {
	f, _ := startCounting(t, "")
	f.awaitNotCounting("no proxy is connected")
	f.connect("gRPC Go").ask(listeners, "web")
	f.awaitNotCounting("gRPC libraries")
	f.connect("envoy").ask(clusters)
	f.awaitNotCounting("--example envoy'")
	if err := f.logLines("firebreak.try 200 10.0.0.1:80 web"); err != nil {
		t.Fatal(err)
	}
	f.awaitNotCounting("")
}

func TestAnEnvoyWithTheShippedListenersCountsBeforeItsFirstRequest(t *testing.T) {
	path := filepath.Join(shortdir.New(t), "listeners.yaml")
	f, _ := startCounting(t, path)
	f.connect("envoy").ask(clusters)
	f.awaitNotCounting("--example envoy-routes'")
	shipped, _ := proxyconfig.Text("envoy-routes")
	if err := os.WriteFile(path, []byte(shipped), 0o600); err != nil {
		t.Fatal(err)
	}
	f.awaitNotCounting("")
}

func TestAClientOfPoolsCountsOnceItReports(t *testing.T) {
	f, _ := startCounting(t, "")
	pooltest.Connect(t, f.server.Addr(), &poolv1.WatchPoolsRequest{})
	f.awaitNotCounting("ReportCounts")
	if _, err := poolv1.NewPoolServiceClient(f.conn).ReportCounts(t.Context(), &poolv1.ReportCountsRequest{}); err != nil {
		t.Fatal(err)
	}
	f.awaitNotCounting("")
}
