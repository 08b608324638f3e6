package join

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/configfile"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/host"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// Auto as the address of a source means that of the environment, of worker.toml, or the usual one.
const Auto = "auto"

// Sources says which sources of the role worker to turn on. Each is an address or Auto; an empty one
// stays as it is.
type Sources struct {
	Files, Docker, Consul, Nomad string

	Getenv func(name string) string // reads the variables of Docker, Consul and Nomad; required
}

// Any reports whether a source is to be turned on.
func (s Sources) Any() bool { return cmp.Or(s.Files, s.Docker, s.Consul, s.Nomad) != "" }

// agentVariables names the variables from which the command line of Consul or Nomad takes its settings.
type agentVariables struct {
	table                                         string
	address, ssl, token, tokenFile, ca, cert, key string
}

var (
	consulVariables = agentVariables{
		table: "consul", address: "CONSUL_HTTP_ADDR", ssl: "CONSUL_HTTP_SSL",
		token: "CONSUL_HTTP_TOKEN", tokenFile: "CONSUL_HTTP_TOKEN_FILE",
		ca: "CONSUL_CACERT", cert: "CONSUL_CLIENT_CERT", key: "CONSUL_CLIENT_KEY",
	}
	nomadVariables = agentVariables{
		table: "nomad", address: "NOMAD_ADDR", token: "NOMAD_TOKEN",
		ca: "NOMAD_CACERT", cert: "NOMAD_CLIENT_CERT", key: "NOMAD_CLIENT_KEY",
	}
)

// changes collects what turning on sources changes on a host.
type changes struct {
	Sources
	layout   host.Layout
	settings []host.Setting
	secrets  map[string][]byte // by the path of their copy
}

// changesTo returns the changes to old, which is empty for a host without worker.toml.
func (s Sources) changesTo(l host.Layout, old config.Worker) (*changes, error) {
	c := &changes{Sources: s, layout: l, secrets: map[string][]byte{}}
	err := cmp.Or(c.files(old.Files.Dir), c.docker(old.Docker.Host),
		c.agent(consulVariables, s.Consul, old.Consul.Address), c.agent(nomadVariables, s.Nomad, old.Nomad.Address))
	return c, err
}

func (c *changes) set(table, key, value string) {
	c.settings = append(c.settings, host.Setting{Table: table, Key: key, Value: value})
}

// given returns the address in a flag; "" for Auto.
func given(flag string) string {
	if flag == Auto {
		return ""
	}
	return flag
}

func (c *changes) files(old string) error {
	if c.Files == "" {
		return nil
	}
	dir := cmp.Or(given(c.Files), old, c.layout.ServicesDir())
	if strings.HasPrefix(dir, "~") { // a shell expands none after =
		return exit.Usagef("--files=%s: write the whole path", dir)
	}
	dir, err := filepath.Abs(dir)
	c.set("files", "dir", dir)
	return err
}

func (c *changes) docker(old string) error {
	if c.Docker == "" {
		return nil
	}
	address := cmp.Or(given(c.Docker), c.Getenv("DOCKER_HOST"), old, c.findSocket())
	if address == "" {
		return exit.Usagef("this host has no socket of Docker or Podman: start Docker, " +
			"or run 'systemctl enable --now podman.socket', or name the socket with --docker=unix://PATH")
	}
	if filepath.IsAbs(address) {
		address = "unix://" + address
	}
	c.set("docker", "host", address)
	return nil
}

// findSocket returns the first socket of Docker or Podman that the caller can see, or "".
func (c *changes) findSocket() string {
	paths := []string{"/var/run/docker.sock", "/run/podman/podman.sock"}
	if dir := c.Getenv("XDG_RUNTIME_DIR"); dir != "" { // without root
		paths = append(paths, dir+"/docker.sock", dir+"/podman/podman.sock")
	}
	for _, path := range paths {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}

// agent turns on Consul or Nomad. It copies the files that the variables name, because they usually
// belong to a user of that system.
func (c *changes) agent(v agentVariables, flag, old string) error {
	if flag == "" {
		return nil
	}
	address := cmp.Or(given(flag), c.Getenv(v.address), old, "127.0.0.1") // the source knows the usual port
	if ssl, _ := strconv.ParseBool(c.Getenv(v.ssl)); !strings.Contains(address, "://") && ssl {
		address = "https://" + address
	}
	if strings.ContainsAny(address, "@?") {
		return exit.Usagef("the address of %s must have no password or token: put a token into $%s", v.table, v.token)
	}
	c.set(v.table, "address", address)
	if token := c.Getenv(v.token); token != "" && c.Getenv(v.tokenFile) == "" {
		c.secret(v.table, "token_file", ".token", []byte(token+"\n"))
	}
	for _, f := range []struct{ variable, key, suffix string }{
		{v.tokenFile, "token_file", ".token"}, {v.ca, "ca", "-ca.pem"}, {v.cert, "cert", ".pem"}, {v.key, "key", ".key"},
	} {
		if path := c.Getenv(f.variable); path != "" {
			data, err := configfile.ReadText(path)
			if err != nil {
				return exit.With(exit.Usage, fmt.Errorf("$%s: %w", f.variable, err))
			}
			c.secret(v.table, f.key, f.suffix, data)
		}
	}
	return nil
}

func (c *changes) secret(table, key, suffix string, data []byte) {
	path := filepath.Join(c.layout.SecretsDir(), table+suffix)
	c.secrets[path] = data
	c.set(table, key, path)
}
