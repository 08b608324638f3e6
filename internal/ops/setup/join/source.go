package join

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// Auto as the address of a source means that of the environment, of worker.toml, or the usual one.
const Auto = "auto"

// Sources says which sources of the worker daemon to turn on. Each is an address or Auto; an empty one
// stays as it is.
type Sources struct {
	Files, Docker, Consul, Nomad string

	Getenv func(name string) string // reads the variables of Docker, Consul and Nomad; required
}

// Any reports whether a source is to be turned on.
func (s Sources) Any() bool { return cmp.Or(s.Files, s.Docker, s.Consul, s.Nomad) != "" }

// agentVariables names the variables from which the command line of Consul or Nomad takes its settings.
type agentVariables struct {
	table                            string
	address, ssl, token, tokenFile   string
	ca, caDir, cert, key, serverName string
}

var (
	consulVariables = agentVariables{
		table: "consul", address: "CONSUL_HTTP_ADDR", ssl: "CONSUL_HTTP_SSL",
		token: "CONSUL_HTTP_TOKEN", tokenFile: "CONSUL_HTTP_TOKEN_FILE",
		ca: "CONSUL_CACERT", cert: "CONSUL_CLIENT_CERT", key: "CONSUL_CLIENT_KEY",
		caDir: "CONSUL_CAPATH", serverName: "CONSUL_TLS_SERVER_NAME",
	}
	nomadVariables = agentVariables{
		table: "nomad", address: "NOMAD_ADDR", token: "NOMAD_TOKEN",
		ca: "NOMAD_CACERT", cert: "NOMAD_CLIENT_CERT", key: "NOMAD_CLIENT_KEY",
		caDir: "NOMAD_CAPATH", serverName: "NOMAD_TLS_SERVER_NAME",
	}
)

// changes collects what turning on sources changes on a host.
type changes struct {
	Sources
	layout   installation.Layout
	settings []installation.Setting
	secrets  map[string][]byte // by the path of their copy
	copied   []string          // says for each secret which variable it is from
}

// changesTo returns the changes to old, which is empty for a host without worker.toml.
func (s Sources) changesTo(ctx context.Context, l installation.Layout, old config.Worker) (*changes, error) {
	c := &changes{Sources: s, layout: l, secrets: map[string][]byte{}}
	err := cmp.Or(c.files(old.Files.Dir), c.docker(ctx, old.Docker.Host),
		c.agent(ctx, consulVariables, s.Consul, old.Consul),
		c.agent(ctx, nomadVariables, s.Nomad, old.Nomad))
	return c, err
}

func (c *changes) set(table, key, value string) {
	c.settings = append(c.settings, installation.Setting{Table: table, Key: key, Value: value})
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
		return exit.Usagef("--files=%s: ~ is not expanded here: use an absolute path", dir)
	}
	dir, err := filepath.Abs(dir)
	c.set("files", "dir", dir)
	return err
}

func (c *changes) docker(ctx context.Context, old string) error {
	if c.Docker == "" {
		return nil
	}
	address, err := c.address(ctx, "docker", c.Docker, "DOCKER_HOST")
	if err != nil {
		return err
	}
	if address = cmp.Or(address, old, c.findSocket()); address == "" {
		return exit.Usagef("found no Docker or Podman socket on this host: start Docker, " +
			"or run 'systemctl enable --now podman.socket', or give the socket with --docker=unix://PATH")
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

// agent turns on Consul or Nomad.
func (c *changes) agent(ctx context.Context, v agentVariables, flag string, old config.Agent) error {
	if flag == "" {
		return nil
	}
	address, err := c.address(ctx, v.table, flag, v.address)
	if err != nil {
		return err
	}
	address = cmp.Or(address, old.Address, "127.0.0.1") // the source knows the usual port
	if ssl, _ := strconv.ParseBool(c.Getenv(v.ssl)); !strings.Contains(address, "://") && ssl {
		address = "https://" + address
	}
	if strings.ContainsAny(address, "@?") {
		return exit.Usagef("the address of %s must not contain a password or token: put the token into $%s", v.table, v.token)
	}
	c.set(v.table, "address", address)
	withoutTLS := isSocket(address) || strings.HasPrefix(address, "http://")
	if err := c.copySecrets(v, withoutTLS); err != nil || withoutTLS {
		return err
	}
	// A name alone must not turn TLS on.
	hasFiles := cmp.Or(old.CA, old.Cert, c.Getenv(v.ca), c.Getenv(v.caDir), c.Getenv(v.cert)) != ""
	if name := strings.TrimSpace(c.Getenv(v.serverName)); name != "" && (hasFiles || strings.HasPrefix(address, "https://")) {
		c.set(v.table, "server_name", name)
	}
	return c.copyAuthorities(v)
}

// copyAuthorities copies the certificates in a directory of CAs into one file. As in Consul and Nomad,
// a file of CAs takes precedence.
func (c *changes) copyAuthorities(v agentVariables) error {
	dir := c.Getenv(v.caDir)
	if dir == "" || c.Getenv(v.ca) != "" {
		return nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return exit.Usagef("$%s: %w", v.caDir, err)
	}
	var data []byte
	for _, entry := range entries {
		if found, err := identity.ReadCerts(filepath.Join(dir, entry.Name())); err == nil { // else it is no CA
			data = append(data, identity.EncodeCerts(found...)...)
		}
	}
	if len(data) == 0 {
		return exit.Usagef("$%s: %s has no readable file with a certificate: correct or unset the variable", v.caDir, dir)
	}
	c.secret(v.table, secret{v.caDir, "ca", "-ca.pem"}, data)
	return nil
}

// copySecrets copies the token and the files that the variables name, because these usually belong to a
// user of Consul or Nomad.
func (c *changes) copySecrets(v agentVariables, withoutTLS bool) error {
	if token := c.Getenv(v.token); token != "" {
		if c.Getenv(v.tokenFile) != "" { // one of them may be the operator's own
			return exit.Usagef("both $%s and $%s are set: unset the one that the worker daemon should not use",
				v.token, v.tokenFile)
		}
		c.secret(v.table, secret{v.token, "token_file", ".token"}, []byte(token+"\n"))
	}
	files := []secret{{v.tokenFile, "token_file", ".token"}}
	if !withoutTLS {
		files = append(files, []secret{{v.ca, "ca", "-ca.pem"}, {v.cert, "cert", ".pem"}, {v.key, "key", ".key"}}...)
	}
	for _, f := range files {
		if path := c.Getenv(f.variable); path != "" {
			data, err := configfile.ReadText(path)
			if err != nil {
				return exit.Usagef("$%s: %w", f.variable, err)
			}
			c.secret(v.table, f, data)
		}
	}
	return nil
}

// secret names a variable, its key in worker.toml, and the end of the name of its copy.
type secret struct{ variable, key, suffix string }

func (c *changes) secret(table string, s secret, data []byte) {
	path := filepath.Join(c.layout.SecretsDir(), table+s.suffix)
	c.secrets[path] = data
	c.copied = append(c.copied, fmt.Sprintf("copied $%s to %s", s.variable, path))
	c.set(table, s.key, path)
}
