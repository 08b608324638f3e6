package config

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
)

// Worker is the configuration of the worker daemon. A source is on if its first key is set.
type Worker struct {
	Socket          string    `toml:"socket" doc:"unix socket of the local region node"`
	Address         string    `toml:"address" doc:"IP address at which proxies reach this host; defaults to the node's advertised address"`
	Admin           string    `toml:"admin" doc:"loopback host:port for /metrics, /livez, /readyz and /debug/pprof; empty disables it"`
	Probes          string    `toml:"probes,omitempty" doc:"host:port or :port for /metrics, /livez, /readyz and /startedz, without TLS or authentication; empty disables it"`
	PrivateNetworks *[]string `toml:"private_networks" doc:"CIDR ranges that may reach the random ports of published containers, beside private ranges and edges; [\"0.0.0.0/0\", \"::/0\"] turns the firewall off"`
	Log             Log       `toml:"log"`
	Files           Files     `toml:"files"`
	Docker          Docker    `toml:"docker" aka:"podman"`
	Consul          Agent     `toml:"consul"`
	Nomad           Agent     `toml:"nomad"`

	Kubernetes Kubernetes `toml:"kubernetes,omitempty" aka:"k8s"`
}

// Files configures the source of service files.
type Files struct {
	Dir string `toml:"dir" doc:"directory of service files; empty disables this source"`
}

// Docker configures the source of containers.
type Docker struct {
	Host    string `toml:"host" doc:"Docker or Podman socket, such as unix:///var/run/docker.sock; empty disables this source"`
	Network string `toml:"network" doc:"publish containers' addresses in this Docker network, instead of their host ports"`
	Compose bool   `toml:"compose" doc:"also publish Compose services that have no firebreak.app label"`
	Data    string `toml:"data,omitempty" doc:"directory for the list of refused Compose containers; defaults to /var/lib/firebreak-worker"`
}

// Agent says how to reach the local agent of Consul or Nomad.
type Agent struct {
	Address    string `toml:"address" doc:"the local agent: HOST, HOST:PORT, https://HOST:PORT or unix:///PATH; empty disables this source"`
	TokenFile  string `toml:"token_file" doc:"file with an ACL token"`
	CA         string `toml:"ca" aka:"ca_file,ca_cert,ca_path" doc:"PEM file or directory of the agent's CAs; defaults to the system's"`
	Cert       string `toml:"cert" aka:"cert_file,client_cert" doc:"PEM client certificate file"`
	Key        string `toml:"key" aka:"key_file,client_key" doc:"PEM private key file"`
	ServerName string `toml:"server_name" aka:"tls_server_name" doc:"name in the agent's certificate"`
}

// Shared implements File. The role has no certificate and no data directory, so only Admin, Probes and Log
// are set, in a copy.
func (w *Worker) Shared() *Common { return &Common{Admin: w.Admin, Probes: w.Probes, Log: w.Log} }

// Sources returns the names of the sources that are on.
func (w *Worker) Sources() (names []string) {
	for _, s := range [][2]string{
		{"files", w.Files.Dir}, {"docker", w.Docker.Host}, {"consul", w.Consul.Address}, {"nomad", w.Nomad.Address},
	} {
		if s[1] != "" {
			names = append(names, s[0])
		}
	}
	if len(w.Kubernetes.Namespaces) > 0 {
		names = append(names, "kubernetes")
	}
	return names
}

// Networks returns the ranges of PrivateNetworks.
func (w *Worker) Networks() ([]netip.Prefix, error) {
	if w.PrivateNetworks == nil {
		return nil, nil
	}
	return endpoint.ParseNetworks(*w.PrivateNetworks)
}

func (w *Worker) check() []configfile.Problem {
	var f findings
	f.need("socket", w.Socket)
	f.socket("socket", w.Socket)
	if ip, err := netip.ParseAddr(w.Address); w.Address != "" && (err != nil || ip.IsUnspecified()) {
		f.add("address", fmt.Errorf("%q: want one IP address of this host, without a port", w.Address))
	}
	if _, err := w.Networks(); err != nil {
		f.add("private_networks", err)
	}
	f.loopback("admin", w.Admin)
	f.probes(w.Probes)
	w.Log.check(&f)
	w.Consul.check(&f, "consul")
	w.Nomad.check(&f, "nomad")
	w.Kubernetes.check(&f)
	if len(w.Sources()) == 0 {
		f.add("files.dir", errors.New(
			"is missing: the worker daemon needs files.dir, docker.host, consul.address, nomad.address or kubernetes.namespaces"))
	}
	return f
}

func (a Agent) check(f *findings, table string) {
	if a.Cert != "" || a.Key != "" {
		f.need(table+".cert", a.Cert)
		f.need(table+".key", a.Key)
	}
}
