// Package config defines the configuration file of each role: keys, defaults,
// example and checks. Reading is strict, and reports all problems of a file at
// once, each with its line.
package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store/throttle"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
)

// Role is a value of `firebreak run --role`.
type Role string

// The roles.
const (
	RoleRegion Role = "region"
	RoleGlobal Role = "global"
	RoleRouter Role = "router"
	RoleEdge   Role = "edge"
	RoleWorker Role = "worker" // runs beside a region node, and has no certificate
)

// Roles returns the roles that have a certificate, and can join with a token.
func Roles() []Role { return []Role{RoleRegion, RoleGlobal, RoleRouter, RoleEdge} }

// AllRoles returns the roles that have a configuration file.
func AllRoles() []Role { return append(Roles(), RoleWorker) }

// ParseAnyRole parses the name of one of AllRoles.
func ParseAnyRole(s string) (Role, error) {
	if r := Role(s); slices.Contains(AllRoles(), r) {
		return r, nil
	}
	return "", fmt.Errorf("role %q: want region, global, router, edge or worker", s)
}

// ParseRole parses the name of one of Roles.
func ParseRole(s string) (Role, error) {
	if r := Role(s); slices.Contains(Roles(), r) {
		return r, nil
	}
	return "", fmt.Errorf("role %q: want region, global, router or edge", s)
}

// Common holds the keys that every role with a certificate has.
type Common struct {
	Fleet    string `toml:"fleet" doc:"fleet name, as in every certificate"`
	Node     string `toml:"node" doc:"this process's name, as in its certificate; region nodes use their worker's name"`
	Locality string `toml:"locality" doc:"label that groups nearby regions"`
	Data     string `toml:"data" doc:"data directory on a local disk, one per process"`
	Admin    string `toml:"admin" doc:"loopback host:port for /metrics, /livez, /readyz and /debug/pprof; empty disables it"`
	Probes   string `toml:"probes,omitempty" doc:"host:port or :port for /metrics, /livez, /readyz and /startedz, without TLS or authentication; empty disables it"`
	Control  string `toml:"control" doc:"path of the control file (kill switches), which need not exist"`
	TLS      TLS    `toml:"tls"`
	Log      Log    `toml:"log"`
}

// TLS names the files of the process's certificate.
type TLS struct {
	Cert string `toml:"cert" doc:"PEM certificate file"`
	Key  string `toml:"key" doc:"PEM private key file"`
	CA   string `toml:"ca" doc:"PEM file of the fleet's CAs"`
}

// Log configures the log, which goes to standard error.
type Log struct {
	Level  string `toml:"level" doc:"debug, info, warn or error"`
	Format string `toml:"format" doc:"text or json"`
}

// Gossip configures the UDP port for membership messages between the nodes of a
// cluster.
type Gossip struct {
	Listen    string   `toml:"listen" doc:"UDP host:port to bind"`
	Advertise string   `toml:"advertise" doc:"host:port that other nodes connect to; defaults to 'listen'"`
	Seeds     []string `toml:"seeds" doc:"host:port of several peers; empty for the first node"`
	Probe     string   `toml:"probe_interval" doc:"time between liveness probes (the default depends on the role); use 2s or more if a slow network makes live nodes look dead"`
}

// ProbeInterval parses probe_interval. It returns zero if the key is empty.
func (g Gossip) ProbeInterval() (time.Duration, error) {
	if g.Probe == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(g.Probe)
	if err != nil || d < 200*time.Millisecond || d > 10*time.Second {
		return 0, fmt.Errorf("%q: want a duration from 200ms to 10s", g.Probe)
	}
	return d, nil
}

// GRPC configures the TCP port of the role's API.
type GRPC struct {
	Listen    string `toml:"listen" doc:"TCP host:port to bind"`
	Advertise string `toml:"advertise" doc:"host:port that clients connect to; defaults to 'listen'"`
}

// Region is the configuration of a region node.
type Region struct {
	Common
	Region      string     `toml:"region" doc:"region name, as in the certificate"`
	Generation  string     `toml:"generation" doc:"id of the region's data, printed by 'firebreak region add'; it need not change after a reseed"`
	Durability  string     `toml:"durability" doc:"fsync: acknowledged writes survive power loss; os: they survive only a process crash"`
	Socket      string     `toml:"socket" doc:"unix socket for the worker daemon; empty disables it"`
	Globals     []string   `toml:"globals" doc:"gRPC host:port of the global nodes"`
	Gateway     *bool      `toml:"gateway" doc:"whether this node answers routers and reports to global nodes; set on two to four nodes per region. If unset, the certificate's role decides"`
	Schema      string     `toml:"schema" doc:"schema file, or directory of *.sql files"`
	RewriteMbit int        `toml:"rewrite_mbit,omitempty" doc:"Mbit/s that repeated changes to the same rows may send to all peers together; faster writes are delayed"`
	Gossip      Gossip     `toml:"gossip"`
	GRPC        GRPC       `toml:"grpc"`
	HTTP        HTTP       `toml:"http"`
	Checkpoint  Checkpoint `toml:"checkpoint"`

	Postgres         Postgres         `toml:"postgres"`
	PostgresReadOnly ReadOnlyPostgres `toml:"postgres_read_only"`
}

// Checkpoint configures where checkpoints of the database go.
type Checkpoint struct {
	Dir   string `toml:"dir" doc:"directory (ideally on another disk) or s3://BUCKET/PREFIX for checkpoints; nodes may share it; empty disables checkpoints"`
	MaxMB int    `toml:"max_mb,omitempty" doc:"size limit of this node's checkpoints in a directory, in MB; 0 means a tenth of the disk, but at least five times the database"`
}

// HTTP configures the listener of a region node's HTTP APIs: /v1, which is
// compatible with Corrosion, and /api/v1.
type HTTP struct {
	Listen    string `toml:"listen" doc:"host:port of the HTTP API; must be loopback unless 'tls' is true; empty disables it"`
	TLS       bool   `toml:"tls" doc:"serve HTTPS; a non-loopback address also needs 'token_file'"`
	TokenFile string `toml:"token_file" doc:"file with the required bearer token; if empty, writes and SQL need root or the group of the socket (at a router, of the data directory)"`
	Endpoint  string `toml:"endpoint_name" doc:"if set, reject /v1 requests with a different x-corrosion-requested-endpoint-name header"`
}

// Global is the configuration of a global node.
type Global struct {
	Common
	Durability string     `toml:"durability" doc:"fsync: acknowledged writes survive power loss; os: they survive only a process crash"`
	Brake      string     `toml:"brake" doc:"enforce: if many apps vanish from a region at once, keep them in the directory; observe: only report the drop"`
	Gossip     Gossip     `toml:"gossip"`
	GRPC       GRPC       `toml:"grpc"`
	Checkpoint Checkpoint `toml:"checkpoint"`
}

// Router is the configuration of a router.
type Router struct {
	Common
	Globals  []string `toml:"globals" doc:"gRPC host:port of the global nodes"`
	Routers  []string `toml:"routers" doc:"gRPC host:port of other routers that this router expects at startup; the rest are discovered"`
	NoCanary bool     `toml:"no_canary" doc:"send each change to other regions immediately, without waiting until a proxy (a canary) has survived it"`
	GRPC     GRPC     `toml:"grpc"`
	HTTP     Page     `toml:"http"`
	Postgres Postgres `toml:"postgres"`
}

// Page configures the listener of a router's web page and HTTP API.
type Page struct {
	Listen    string `toml:"listen" doc:"host:port of the HTTP API; must be loopback unless 'tls' is true; empty disables it"`
	TLS       bool   `toml:"tls" doc:"serve HTTPS; a non-loopback address also needs 'token_file'"`
	TokenFile string `toml:"token_file" doc:"file with the required bearer token; if empty, writes and SQL need root or the group of the socket (at a router, of the data directory)"`
}

// File is the configuration of one role.
type File interface {
	// check returns all problems of the values.
	check() []configfile.Problem
	// Shared returns the keys that every role has.
	Shared() *Common
}

// Shared implements File for the structs that embed Common.
func (c *Common) Shared() *Common { return c }

// defaults returns the configuration of a role before a file is read.
func defaults(role Role) File {
	common := Common{Log: Log{Level: "info", Format: "text"}}
	switch role {
	case RoleRegion:
		return &Region{Common: common, Durability: "fsync", RewriteMbit: throttle.DefaultMbit}
	case RoleGlobal:
		return &Global{Common: common, Durability: "fsync", Brake: "enforce"}
	case RoleWorker:
		return &Worker{Log: common.Log, Docker: Docker{Compose: true}}
	case RoleEdge:
		return &Edge{Common: common, DNS: DNS{Domain: "firebreak.internal", TTL: 1, Rate: 20_000, PrivatePort: 53}, XDS: XDS{MaxConnections: 100_000, MaxRequests: 100_000}}
	}
	return &Router{Common: common}
}

// Load reads and checks the configuration file of a role. If its text or values
// are wrong, the error is a configfile.Problems.
func Load(role Role, file string) (File, error) {
	data, err := configfile.ReadText(file)
	if err != nil {
		return nil, err
	}
	return Parse(role, file, data)
}

// Parse does the same for data; file is its name in error messages.
func Parse(role Role, file string, data []byte) (File, error) {
	f := defaults(role)
	var problems configfile.Problems
	if err := configfile.Decode(file, data, f); err != nil && !errors.As(err, &problems) {
		return nil, err
	}
	if w, ok := f.(*Worker); ok {
		w.Socket = strings.TrimPrefix(w.Socket, "unix://") // the sockets of its sources are written that way
	}
	if problems = problems.Merge(configfile.Locate(file, data, slices.Concat(f.check(), shellPaths(f), sharedPorts(f)))); len(problems) > 0 {
		return nil, problems
	}
	return f, nil
}

// Changed lists the keys that have different values in two files of one role.
func Changed(a, b File) []string {
	var out []string
	after := configfile.Fields(b)
	for i, f := range configfile.Fields(a) {
		if Render(f.Value) != Render(after[i].Value) {
			out = append(out, f.Key)
		}
	}
	return out
}

// Keys lists the keys of a role with their defaults, top-level keys first.
func Keys(role Role) []configfile.Field {
	fields := slices.DeleteFunc(configfile.Fields(defaults(role)), func(f configfile.Field) bool { return role == RoleEdge && f.Key == "control" })
	slices.SortStableFunc(fields, func(a, b configfile.Field) int {
		return strings.Compare(tableOf(a.Key), tableOf(b.Key))
	})
	return fields
}

func tableOf(key string) string {
	table, _, ok := strings.Cut(key, ".")
	if !ok {
		return ""
	}
	return table
}
