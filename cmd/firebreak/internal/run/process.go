package run

import (
	"cmp"
	"errors"
	"io"
	"log/slog"
	"regexp"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/revocation"
)

// process holds what every role gets.
type process struct {
	config.Common
	identity *identity.Source
	agent    *renewal.Agent // nil unless the process has joined with a token
	tokens   config.Tokens
	log      *slog.Logger
	recent   *recentLog // keeps the latest log
	registry *prometheus.Registry
	version  string
	now      func() time.Time
	network  network.Network
	bug      string // see bugFlag

	// Only for a process without an agent.
	follower *revocation.Follower
	routers  []string // in the file of an edge
}

// matchCertificate returns an error if a configuration contradicts the certificate.
func (s process) matchCertificate(f config.File) error {
	err := config.Match(s.identity.ID(), f)
	if edge, ok := f.(*config.Edge); ok {
		err = errors.Join(err, s.identity.Home().Check(edge.Home))
	}
	return err
}

// homeOf returns the home with which an edge runs.
func (s process) homeOf(f *config.Edge) string { return cmp.Or(f.Home, s.identity.Home().Region) }

// readFiles reads the files that other programs put on this host: the
// certificate, the tokens and the control file.
func (s *process) readFiles(f config.File) (err error) {
	s.tokens, err = config.ReadTokens(f)
	err = errors.Join(err, config.CheckControl(f))
	if s.identity != nil {
		return err
	}
	id, idErr := identity.Open(identity.Config{Files: s.TLS.Files(), Logger: s.log, Metrics: s.registry, Explain: alarm.OfCertificate})
	if idErr == nil {
		s.identity = id
	}
	return errors.Join(idErr, err)
}

// worker returns the name of the node.
func (s process) worker() fleet.Worker { return fleet.Worker(s.Node) }

// logger creates the log of the process. The level and format have been checked
// with the configuration.
func logger(cfg config.Log, out io.Writer) *slog.Logger {
	var level slog.Level
	if level.UnmarshalText([]byte(cfg.Level)) != nil {
		level = slog.LevelInfo
	}
	opts := &slog.HandlerOptions{Level: level}
	if cfg.Format == "json" {
		return slog.New(slog.NewJSONHandler(out, opts))
	}
	return slog.New(slog.NewTextHandler(out, opts))
}

// newRegistry creates the metrics registry, with the metrics of the Go runtime
// and of the process.
func newRegistry(version string) *prometheus.Registry {
	r := prometheus.NewRegistry()
	liveHeap := collectors.GoRuntimeMetricsRule{Matcher: regexp.MustCompile(`^/gc/heap/live:bytes$`)}
	r.MustRegister(collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(liveHeap)))
	r.MustRegister(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	info := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "firebreak_build_info", Help: "Always 1. The label version is the version of the running program.", ConstLabels: prometheus.Labels{"version": version},
	})
	info.Set(1)
	r.MustRegister(info)
	return r
}
