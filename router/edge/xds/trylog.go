package xds

import (
	"context"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"

	otlp "go.opentelemetry.io/proto/slim/otlp/collector/logs/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// tryMark begins each line that the examples for Envoy log. The line goes on with the status, the machine's
// address and the cluster, such as "firebreak.try 200 10.0.0.7:80 web/http/http".
const tryMark = "firebreak.try "

// tryLog implements OpenTelemetry's service for logs, and counts the tries that Envoy sends there. Safe for
// concurrent use.
type tryLog struct {
	count func(app string, at netip.AddrPort, requests, errors uint64)
	used  atomic.Bool // a try has arrived
}

// logsService describes that service. Its generated code would add an HTTP gateway to the program.
var logsService = grpc.ServiceDesc{
	ServiceName: "opentelemetry.proto.collector.logs.v1.LogsService",
	HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{{
		MethodName: "Export",
		Handler: func(log any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			req := &otlp.ExportLogsServiceRequest{}
			if err := decode(req); err != nil {
				return nil, err
			}
			return &otlp.ExportLogsServiceResponse{}, log.(*tryLog).export(req)
		},
	}},
}

var errOtherLog = status.Error(codes.InvalidArgument, "an edge stores no logs: send it only those of the example envoy")

func (l *tryLog) export(req *otlp.ExportLogsServiceRequest) error {
	for _, resource := range req.GetResourceLogs() {
		for _, scope := range resource.GetScopeLogs() {
			for _, record := range scope.GetLogRecords() {
				t, ok := parseTry(record.GetBody().GetStringValue())
				if !ok {
					return errOtherLog
				}
				l.used.Store(true)
				l.count(t.app, t.machine, 1, t.errors)
			}
		}
	}
	return nil
}

// try is one line of the log.
type try struct {
	app     string
	machine netip.AddrPort // zero if Envoy had none to try
	errors  uint64         // 0 or 1
}

func parseTry(line string) (t try, ok bool) {
	line, marked := strings.CutPrefix(line, tryMark)
	text, line, _ := strings.Cut(line, " ")
	address, cluster, complete := strings.Cut(line, " ")
	t.app, _, _ = backend.SplitName(cluster)
	t.machine, _ = netip.ParseAddrPort(address)
	code, _ := strconv.Atoi(text) // a try that has failed or was given up has no status
	if code <= 0 || code >= http.StatusInternalServerError {
		t.errors = 1
	}
	return t, marked && complete
}
