package xds_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/data/accesslog/v3"
	logservice "github.com/envoyproxy/go-control-plane/envoy/service/accesslog/v3"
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

type logMessage = logservice.StreamAccessLogsMessage

// startCounting starts a server that also serves pools. The channel gets its counts.
func startCounting(t *testing.T, listeners string) (*fixture, <-chan string) {
	f := &fixture{t: t}
	f.catalog, _ = routertest.Start(t).Catalog(catalog.Config{})
	counted := make(chan string, 16) // more than any test sends
	f.onCount = func(app string, at netip.AddrPort, requests, errors uint64) {
		counted <- fmt.Sprintf("%s %v %d/%d", app, at, errors, requests)
	}
	pools := poolstream.New(poolstream.Config{Catalog: f.catalog})
	return serve(f, xds.Config{ListenersFile: listeners, Also: pools.Register}), counted
}

func try(cluster, ip string, port uint32) *logMessage {
	socket := &corev3.SocketAddress{Address: ip, PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: port}}
	entry := &accesslogv3.TCPAccessLogEntry{CommonProperties: &accesslogv3.AccessLogCommon{
		UpstreamCluster: cluster, UpstreamRemoteAddress: &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: socket}},
	}}
	entries := &logservice.StreamAccessLogsMessage_TCPAccessLogEntries{LogEntry: []*accesslogv3.TCPAccessLogEntry{entry}}
	return &logMessage{LogEntries: &logservice.StreamAccessLogsMessage_TcpLogs{TcpLogs: entries}}
}

// openLog sends messages on a new stream.
func (f *fixture) openLog(name string, messages ...*logMessage) logservice.AccessLogService_StreamAccessLogsClient {
	stream, err := logservice.NewAccessLogServiceClient(f.conn).StreamAccessLogs(f.t.Context())
	if err != nil {
		f.t.Fatal(err)
	}
	messages[0].Identifier = &logservice.StreamAccessLogsMessage_Identifier{LogName: name}
	for _, m := range messages {
		if err := stream.Send(m); err != nil {
			f.t.Fatal(err)
		}
	}
	return stream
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
	for _, tt := range []struct {
		log  string
		try  *logMessage
		want string
	}{
		{"firebreak.successes", try("web", "10.0.0.1", 80), "web 10.0.0.1:80 0/1"},
		{"firebreak.errors", try("web+*.shop.test/admin/h2c,foreign", "fd00::1", 81), "web [fd00::1]:81 1/1"},
		{"firebreak.errors", try("web/http/http", "", 0), "web invalid AddrPort 1/1"},
		{"firebreak.errors", try("web", "10.0.0.1", 1<<16+80), "web invalid AddrPort 1/1"},
	} {
		f.openLog(tt.log, try("first", "10.0.0.9", 80), tt.try)
		<-counted
		if got := <-counted; got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

func TestAnotherAccessLogIsRefused(t *testing.T) {
	f, counted := startCounting(t, "")
	http := &logMessage{LogEntries: &logservice.StreamAccessLogsMessage_HttpLogs{}}
	for name, message := range map[string]*logMessage{"mine": try("web", "10.0.0.1", 80), "firebreak.errors": http} {
		if _, err := f.openLog(name, message).CloseAndRecv(); status.Code(err) != codes.InvalidArgument || len(counted) > 0 {
			t.Errorf("%s: %d counts, and %v", name, len(counted), err)
		}
	}
}

func TestAnEnvoyWithItsOwnListenersCountsWhileItLogs(t *testing.T) {
	f, _ := startCounting(t, "")
	f.awaitNotCounting("no proxy is connected")
	f.connect("gRPC Go").ask(listeners, "web")
	f.awaitNotCounting("gRPC libraries")
	f.connect("envoy").ask(clusters)
	f.awaitNotCounting("--example envoy'")
	stream := f.openLog("firebreak.successes", try("web", "10.0.0.1", 80))
	f.awaitNotCounting("")
	if _, err := stream.CloseAndRecv(); err != nil {
		t.Fatal(err)
	}
	f.awaitNotCounting("--example envoy'")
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
