package xds

import (
	"bytes"
	"errors"
	"io"
	"math"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/data/accesslog/v3"
	logservice "github.com/envoyproxy/go-control-plane/envoy/service/accesslog/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

// The logs to which the examples for Envoy send each try. They have the format for TCP, because the one for HTTP
// includes the URL and some headers. That format has no status, so the name of the log says how a try has ended.
const (
	successLog = "firebreak.successes"
	errorLog   = "firebreak.errors"
)

type logStream = logservice.AccessLogService_StreamAccessLogsServer

// tryLog implements Envoy's access log service, and counts the entries. Safe for concurrent use.
type tryLog struct {
	logservice.UnimplementedAccessLogServiceServer

	count   func(app string, at netip.AddrPort, requests, errors uint64)
	streams atomic.Int64 // open ones; each worker thread of Envoy opens one for each log, at its first entry
}

// StreamAccessLogs implements [logservice.AccessLogServiceServer].
func (l *tryLog) StreamAccessLogs(stream logStream) error {
	message, err := stream.Recv()
	if err != nil {
		return endLog(stream, err)
	}
	name := message.GetIdentifier().GetLogName() // only the first message has it
	known := name == successLog || name == errorLog
	if !known || message.GetTcpLogs() == nil {
		return status.Error(codes.InvalidArgument, "an edge stores no access log: send it only the upstream_log of the example envoy")
	}
	defer l.streams.Add(-1)
	if l.streams.Add(1) > maxStreams {
		return status.Errorf(codes.ResourceExhausted, "log stream limit reached (%d): use fewer proxies or worker threads on this edge", maxStreams)
	}
	for err == nil {
		l.countTries(message.GetTcpLogs().GetLogEntry(), name == errorLog)
		message, err = stream.Recv()
	}
	return endLog(stream, err)
}

func (l *tryLog) countTries(entries []*accesslogv3.TCPAccessLogEntry, failed bool) {
	var failures uint64
	if failed {
		failures = 1
	}
	for _, entry := range entries {
		try := entry.GetCommonProperties()
		app, _, _ := backend.SplitName(try.GetUpstreamCluster())
		l.count(app, machineOf(try), 1, failures)
	}
}

// machineOf returns the address to which a try went, or the zero address.
func machineOf(try *accesslogv3.AccessLogCommon) netip.AddrPort {
	socket := try.GetUpstreamRemoteAddress().GetSocketAddress()
	ip, err := netip.ParseAddr(socket.GetAddress())
	if err != nil || socket.GetPortValue() > math.MaxUint16 {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(ip, uint16(socket.GetPortValue()))
}

// endLog ends a stream after an error of Recv.
func endLog(stream logStream, err error) error {
	if errors.Is(err, io.EOF) {
		return stream.SendAndClose(&logservice.StreamAccessLogsResponse{})
	}
	return err
}

// counter is a service of Config.Also whose clients can report their requests.
type counter interface {
	HasClients() bool
	NotCounting() string
}

// registrar passes the service of Config.Also to the gRPC server, and notes whether it is a counter.
type registrar struct{ *Server }

func (r registrar) RegisterService(desc *grpc.ServiceDesc, service any) {
	r.also, _ = service.(counter)
	r.rpc.RegisterService(desc, service)
}

// NotCounting suits catalog.Config.NotCounting. It returns "" if Envoy or a client of pools reports its
// requests. Otherwise it says why none does, with the remedy.
func (s *Server) NotCounting() string {
	clients := s.connected()
	switch {
	case s.tries.streams.Load() > 0, s.also != nil && s.also.NotCounting() == "":
		return ""
	case slices.ContainsFunc(clients, func(c *client) bool { return !c.isLibrary.Load() }):
		return s.envoyNotCounting()
	case s.also != nil && s.also.HasClients():
		return s.also.NotCounting()
	case len(clients) > 0:
		return "its clients are gRPC libraries, which report no requests: to have them counted, send them through a proxy"
	}
	return "no proxy is connected to it: start the proxy"
}

// envoyNotCounting is NotCounting for an Envoy that has logged nothing yet, perhaps for lack of requests.
func (s *Server) envoyNotCounting() string {
	if s.cfg.ListenersFile == "" {
		return "its Envoy has reported no request: give the router filter the upstream_log of 'firebreak template --example envoy'"
	}
	if listeners, _ := os.ReadFile(s.cfg.ListenersFile); bytes.Contains(listeners, []byte(errorLog)) {
		return ""
	}
	return "Envoy's listeners report no requests: copy the upstream_log of 'firebreak template --example envoy-routes' into your template"
}
