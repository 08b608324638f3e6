package region

import (
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
)

// openPostgres opens the PostgreSQL ports that are configured.
func (n *Node) openPostgres() (err error) {
	cfg := postgres.Config{
		Name: "postgres_read_only", Port: n.cfg.PostgresReadOnly,
		Reader:   postgres.Node{DB: n.db, Coverage: func() coverage.Part { return coverage.FromProto(n.readiness.Coverage()) }},
		Identity: n.cfg.Identity, Release: n.cfg.Version, Dir: n.cfg.Data, Socket: n.cfg.Socket, Logger: n.log, Metrics: n.cfg.Registry,
	}
	if cfg.Listen != "" {
		if n.servers.postgresReadOnly, err = postgres.Open(cfg); err != nil {
			return err
		}
	}
	cfg.Name, cfg.Port, cfg.Writer = "postgres", n.cfg.Postgres, n.db
	if cfg.Listen != "" {
		n.servers.postgres, err = postgres.Open(cfg)
	}
	return err
}
