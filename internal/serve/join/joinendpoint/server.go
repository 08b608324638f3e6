package joinendpoint

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/time/rate"

	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// Each source address has a small part of the whole rate, so that one stranger cannot keep the
// others out. Its burst admits a rack of hosts behind one NAT. A call lasts at most sendTime and
// answerTime, so the rates also bound the open connections.
const (
	sourceRate, sourceBurst = 5, 64
	totalRate, totalBurst   = 100, 512
	maxSources              = 4096
)

// Server implements rpc.JoinEndpoint. Safe for concurrent use.
type Server struct {
	// Set by NewServer, then constant.
	join  func(context.Context, *issuerv1.JoinRequest) *issuerv1.JoinResponse
	total *rate.Limiter
	calls *prometheus.CounterVec

	mu      sync.Mutex // guards sources
	sources map[netip.Prefix]*rate.Limiter
}

// NewServer returns a join endpoint that passes requests to join. reg may be nil.
func NewServer(
	join func(context.Context, *issuerv1.JoinRequest) *issuerv1.JoinResponse, reg prometheus.Registerer,
) *Server {
	return &Server{
		join: join, total: rate.NewLimiter(totalRate, totalBurst), sources: map[netip.Prefix]*rate.Limiter{},
		calls: promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
			Name: "firebreak_issuer_joins_total",
			Help: "Join requests from hosts without a certificate, by result: joined, limited (over the rate limit), malformed, or the reason for the refusal.",
		}, []string{"result"}),
	}
}

// Admit implements rpc.JoinEndpoint.
func (s *Server) Admit(from net.Addr) bool {
	if s.limiterOf(from).Allow() && s.total.Allow() {
		return true
	}
	s.calls.WithLabelValues("limited").Inc()
	return false
}

// limiterOf returns the limiter of an IPv4 address, or of the /64 of an IPv6 address.
func (s *Server) limiterOf(from net.Addr) *rate.Limiter {
	at, _ := netip.ParseAddrPort(from.String()) // all other kinds of address share one limiter
	ip := at.Addr().Unmap()
	source, _ := ip.Prefix(min(ip.BitLen(), 64))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sources[source] == nil {
		if len(s.sources) >= maxSources {
			clear(s.sources) // the total rate still holds
		}
		s.sources[source] = rate.NewLimiter(sourceRate, sourceBurst)
	}
	return s.sources[source]
}

// Serve implements rpc.JoinEndpoint.
func (s *Server) Serve(conn net.Conn) {
	_ = conn.SetDeadline(time.Now().Add(sendTime)) // it fails only if the connection is closed
	var request issuerv1.JoinRequest
	if readMessage(conn, &request, maxRequest) != nil {
		s.calls.WithLabelValues("malformed").Inc()
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), answerTime)
	defer cancel()
	response := s.join(ctx, &request)
	result := "joined"
	if r := response.GetRefusal(); r != issuerv1.Refusal_REFUSAL_UNSPECIFIED {
		result = strings.ToLower(strings.TrimPrefix(r.String(), "REFUSAL_"))
	}
	s.calls.WithLabelValues(result).Inc()
	_ = conn.SetDeadline(time.Now().Add(sendTime))
	_ = writeMessage(conn, response) // a caller without an answer asks again
}
