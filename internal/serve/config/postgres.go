package config

import "fmt"

// Postgres configures the PostgreSQL port of a region node or a router.
type Postgres struct {
	Listen    string `toml:"listen" doc:"host:port for PostgreSQL clients (read-only on routers); must be loopback unless 'tls' is true; empty disables it"`
	TLS       bool   `toml:"tls" doc:"require TLS; clients present a fleet certificate or the password in 'token_file'"`
	TokenFile string `toml:"token_file" doc:"file with the password; if empty, clients need the same user as for http.token_file, or with 'tls' a fleet certificate"`
}

// ReadOnlyPostgres configures a region node's second PostgreSQL port. It differs from
// Postgres only in the descriptions of its keys.
type ReadOnlyPostgres struct {
	Listen    string `toml:"listen" doc:"like postgres.listen, for a read-only port"`
	TLS       bool   `toml:"tls" doc:"like postgres.tls"`
	TokenFile string `toml:"token_file" doc:"like postgres.token_file"`
}

// check requires TLS if other hosts can reach the port. A token is optional then, because
// without one the port admits only certificates.
func (p Postgres) check(f *findings, table string) {
	if p.Listen == "" {
		return
	}
	inside, err := isLoopback(p.Listen)
	if err == nil && !inside && !p.TLS {
		err = fmt.Errorf("%q is not a loopback address: set tls = true in [%s], or listen on 127.0.0.1", p.Listen, table)
	}
	f.add(table+".listen", err)
}
