package config

import "fmt"

// Postgres configures the PostgreSQL port of a region node or a router.
type Postgres struct {
	Listen    string `toml:"listen" doc:"host:port of the PostgreSQL port, of loopback unless there is tls; a region node accepts writes there, a router does not; empty for none"`
	TLS       bool   `toml:"tls" doc:"require TLS, with this process's certificate; clients show a certificate of the fleet, or the token"`
	TokenFile string `toml:"token_file" doc:"file with the password; if empty, any process of this host may connect, or with tls only clients with a certificate"`
}

// ReadOnlyPostgres configures a region node's second PostgreSQL port. It differs from
// Postgres only in the descriptions of its keys.
type ReadOnlyPostgres struct {
	Listen    string `toml:"listen" doc:"host:port of a PostgreSQL port that refuses all writes, of loopback unless there is tls; empty for none"`
	TLS       bool   `toml:"tls" doc:"as postgres.tls, for this port"`
	TokenFile string `toml:"token_file" doc:"as postgres.token_file, for this port"`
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
