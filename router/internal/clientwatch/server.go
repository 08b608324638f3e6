// Package clientwatch serves the watch streams of the router's clients, such as catalogs and edges.
// It moves messages between each stream and its hub.Client, which decides what the client gets. A
// client that reads slowly delays no other one.
//
// An edge also uses its stream to report its own state and its requests, and to answer questions about its routes.
// The package cuts each report to fixed limits, and keeps the latest one of each connection.
package clientwatch

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/routetable"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/transit"
)

// Config configures a Server. All fields are required.
type Config struct {
	Node       fleet.Worker // name of this router
	Hub        *hub.Hub
	Now        func() instant.Instant // the hub's clock
	Transit    *transit.Meter
	Decisions  *routetable.Decisions                             // sent to the clients that keep routes
	OnDeparted func(last *routerv1.EdgeReport, saidGoodbye bool) // called when the last connection with an edge's certificate has ended
	Metrics    Metrics
}

// Metrics are the metrics of all clients.
type Metrics struct {
	Watches prometheus.Gauge         // open streams
	Transit *prometheus.HistogramVec // by region and tier
}

// timed counts the times of a change.
func (m *Metrics) timed(region fleet.Region, s transit.Sample) {
	for i, tier := range transit.Tiers {
		m.Transit.WithLabelValues(string(region), tier).Observe(s[i].Seconds())
	}
}

// Server serves the watches of a router's clients. Safe for concurrent use.
type Server struct {
	cfg     Config
	reports edgeReports
	counts  requestCounts
}

// NewServer returns a server without clients.
func NewServer(cfg Config) *Server { return &Server{cfg: cfg} }

// Reports returns what each connected client last said of itself, and whether its check is
// broken. The reports that have an alarm come first. The caller must not modify a report.
func (s *Server) Reports() []*routerv1.EdgeReport {
	return s.reports.list(s.cfg.Hub.Proxies(), s.cfg.Now().Mono)
}

// Alarms returns an alarm if a client that watches all apps does not get all.
func (s *Server) Alarms() (out alarm.Findings) {
	limit, regions := s.cfg.Hub.TooManyApps()
	var names []string
	for _, region := range regions {
		names = append(names, string(region))
	}
	switch {
	case len(names) > 0:
		out.Raise(alarm.RegionOverAppLimit, alarm.Args{"limit": strconv.Itoa(limit), "regions": alarm.JoinNames(names)})
	case limit > 0:
		out.Raise(alarm.FleetOverAppLimit, alarm.Args{"limit": strconv.Itoa(limit)})
	}
	return out
}
