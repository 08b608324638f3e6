package cli

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// hostTimeout is the default time for the commands that set up a host, or take it out.
const hostTimeout = 2 * time.Minute

// joinAnswer is the answer of join.
type joinAnswer struct {
	Roles []join.Result `json:"roles"`
}

const joinHelp = `Join this host to a fleet with a token from 'firebreak token create'. The token
determines the host's role. Pass the token as the argument, in --token-file, or
in $FIREBREAK_TOKEN; - reads standard input. Other users of the host can see a
token that you pass as the argument.

join gets a certificate, writes /etc/firebreak/ROLE.toml, starts the systemd
unit, and waits until the process is ready. Without systemd, or with --dir, it
prints the command that starts the process.

join checks that the role's ports are free before it uses the token. It then
checks that the process reaches the global nodes, its peers and the routers, and
that they reach it. A blocked port is an error if the role cannot work without
it, and otherwise a warning. After --timeout join fails, but the process keeps
trying.

With a token for short-lived hosts, join waits for a global node without a
limit, unless you give --timeout: nobody repeats a start-up script that gave up.

Running join again changes nothing, needs no token, and repeats the checks. If
the certificate has expired or was revoked, run join with a new token; the host
keeps its configuration and data. If you wrote ROLE.toml yourself, join leaves
it unchanged and replaces only the certificate. It restores the old certificate
if the process does not become ready.

After 'firebreak init --new-authority', add --new-authority here too. The host
then trusts only the token's CA, and keeps its name and data. join does not wait
for its peers, which may still have the old CA.

Without --address, join uses the address from which this host reaches the global
nodes, and says so. --address also takes an interface, such as wg0, and saves
its first IPv4 address, or else its first IPv6 address. Proxies send plain HTTP
to that address, so regions need a private network between them: see
docs/guides/two-providers.md.

A process that loses its detected address finds a new one by itself, and the
fleet follows. join without a token saves the new address in the files of all
roles, and in your contexts. An address from --address stays until you run join
with another one. A DNS name gets into the certificate only if the token or an
operator grants it: see 'firebreak host names --help'.

--global and --seed are saved until you give others, and need no restart. Their
DNS names are resolved at each attempt. Use --global if the global nodes have
moved since the token was created, or if this host does not find them.

--checkpoints sets checkpoint.dir in the new region.toml. Short-lived hosts need
it to keep your own tables when all of them are gone. A directory must belong to
the user firebreak, and be in the systemd unit's ReadWritePaths.

On a copy of a joined host's disk, which a changed machine id shows, no process
starts. With a token, the copy joins under its own name with new keys. It keeps
your settings, and renames the original's files to NAME.copy-TIME. If the disk
has moved and the original is permanently gone, --moved keeps name and data.

An edge's token can name its home region, which goes into its certificate. If the
edge has joined without a home, join gives it that home and restarts it. To move
an edge, change home in edge.toml, and join with a token for the new home.

--certificate-only joins a Go proxy, with an edge's token and --dir. The process
then opens no port, and only renews the files in that directory, which the proxy
reads. Run both as the same user: see docs/guides/route.md.

--proxy makes the installed proxy serve routes on ports 80 and 443. It needs
systemd, and an edge's token unless the host has an edge. join checks the proxy
and its ports before it uses the token. It adds [proxy] and a template to
edge.toml, and restarts the edge as root. Your own sites stay:

    caddy    gets one import line at the end of /etc/caddy/Caddyfile, and
             the kernel gets net.ipv4.tcp_migrate_req=1 for its reloads
    nginx    gets a file in sites-enabled, or else in conf.d
    haproxy  gets /etc/haproxy/firebreak.d, and restarts once
    traefik  gets a unit and /etc/traefik/traefik.yml, unless it has them,
             and restarts if its settings change
    envoy    runs as the unit firebreak-envoy, with /etc/envoy/firebreak.yaml

--private adds the address 169.254.77.1, and a routing rule that admits only
this host and its containers there. If you run join again, flags that you leave
out keep their values. 'firebreak leave' undoes all this.

--files, --docker, --consul and --nomad also enable the worker daemon, which
publishes what runs on this host. These flags need a token for a region, unless
the host already has a region node. Each of them also enables --files. If you
give a flag without a value, it takes the first value that it finds here:

    --files   worker.toml, /etc/firebreak/services
    --docker  $DOCKER_HOST, worker.toml, /var/run/docker.sock,
              /run/podman/podman.sock
    --consul  $CONSUL_HTTP_ADDR with $CONSUL_HTTP_SSL, worker.toml,
              127.0.0.1:8500 (8501 with TLS)
    --nomad   $NOMAD_ADDR, worker.toml, 127.0.0.1:4646

An address in a variable must be a unix socket or belong to this host; a flag
accepts any address. join copies these tokens and certificates to
/etc/firebreak/worker, so run it again when they change:

    --consul  $CONSUL_HTTP_TOKEN or $CONSUL_HTTP_TOKEN_FILE, $CONSUL_CACERT,
              $CONSUL_CLIENT_CERT, $CONSUL_CLIENT_KEY
    --nomad   $NOMAD_TOKEN, $NOMAD_CACERT, $NOMAD_CLIENT_CERT,
              $NOMAD_CLIENT_KEY

The TLS variables are ignored for http:// and unix:// addresses. sudo passes
variables on only with -E.

join writes the settings of these sources to /etc/firebreak/worker.toml, and
keeps the file's other lines. It then restarts the daemon, and reports whether
each source answers. For --docker it also gives the daemon's unit access to the
socket.

Exit codes:

    1  a port is in use, the proxy is missing, or the process is not ready in time
    2  the token is malformed, or does not match this host's configuration
    5  no global node answered
    6  the token or the name was rejected
   78  this host is a copy, and needs a token or --moved`

func joinCommand(e *env) *cobra.Command {
	var flags cmdflag.Host
	var file string
	var moved bool
	var timeout time.Duration
	cfg := join.Config{Note: e.noteText}
	c := e.withOutputFlag(&cobra.Command{
		Use: "join [TOKEN]", Short: "Join this host to a fleet",
		Long:        joinHelp,
		Annotations: jsonhelp.Section(rolesJSON),
		Example: `  firebreak join --token-file /run/secrets/firebreak-token
  firebreak join - --name w7 --address 198.51.100.7
  firebreak join - --proxy caddy --domain example.com --private
  firebreak join --docker --consul=https://127.0.0.1:8501`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) (err error) {
			cfg.Name, cfg.Locality = flags.Name, flags.Locality
			if cfg.CertificateOnly && (flags.Dir == "" || cfg.Proxy.Any()) {
				return exit.Usagef("--certificate-only is for a Go proxy: give it a directory of its own with --dir, and leave out --proxy and its flags")
			}
			if err := checkPrivateValue(cfg.Proxy, args); err != nil {
				return err
			}
			if err := checkSourceValues(cfg.Sources, args); err != nil {
				return err
			}
			source := join.TokenSource{Args: args, File: file, Variable: os.Getenv(cmdflag.TokenVariable), In: e.in}
			if cfg.Token, err = source.Read(); err != nil {
				return err
			}
			if cfg.Layout, err = installation.Open(flags.Dir); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(c.Context(), timeout)
			defer cancel()
			if cfg.Address, err = cfg.Layout.ResolveInterface(ctx, flags.Address, cfg.Note); err != nil {
				return err
			}
			if moved {
				if err := join.AcceptMove(ctx, cfg); err != nil {
					return err
				}
			}
			var roles []join.Result
			if cfg.Token.ShortLived && !c.Flags().Changed("timeout") {
				roles, err = join.JoinUnattended(c.Context(), cfg, timeout)
			} else {
				roles, err = join.JoinAll(ctx, cfg)
			}
			if err != nil {
				return err
			}
			return e.print(joinAnswer{roles}, func() error { return printRoles(&e.printer, roles) })
		},
	})
	flags.Add(c, "keep all files below this directory, and do not use systemd")
	cmdflag.Given(c, &cfg.Given.Globals, &cfg.Given.Seeds)
	cmdflag.CertificateOnly(c, &cfg.CertificateOnly)
	addSourceFlags(c, &cfg.Sources)
	addProxyFlags(c, &cfg.Proxy)
	c.Flags().StringVar(&cfg.Checkpoints, "checkpoints", "", "where a new region node keeps its checkpoints: a directory, or s3://BUCKET/PREFIX")
	c.Flags().BoolVar(&cfg.NewAuthority, "new-authority", false, "move this host to the token's CA, because the old CA is lost or has expired")
	c.Flags().BoolVar(&moved, "moved", false, "this disk has moved to a new machine, and the old one is permanently gone")
	c.Flags().StringVar(&file, "token-file", "", "file that contains the join token")
	cmdflag.Positive(c.Flags(), &timeout, "timeout", hostTimeout, "how long to wait until the process is ready")
	return c
}

func (p *printer) noteText(text string) { p.note("%s", strings.ReplaceAll(text, "\n", "; ")) }

// processName names a process for people.
func processName(role config.Role, region, name string) string {
	switch role {
	case config.RoleRegion:
		return fmt.Sprintf("node %s of region %s", name, region)
	case config.RoleWorker:
		return "the worker daemon"
	case config.RoleGlobal:
		return "global node " + name
	}
	return string(role) + " " + name
}

func printRoles(p *printer, roles []join.Result) error {
	var commands []string
	for _, r := range roles {
		state := "is ready"
		if !r.Ready {
			state = "has joined"
		}
		if r.Run != "" {
			commands = append(commands, r.Run)
		}
		if !r.Ready && r.Role == config.RoleWorker {
			state = "is set up"
		}
		if r.Address != "" {
			state += " at " + r.Address
		}
		if r.Home != "" {
			state += " with the home " + r.Home
		}
		name := processName(r.Role, r.Region, r.Name)
		if err := p.line("%s %s (%s)", name, state, r.Config)(); err != nil {
			return err
		}
		printSources(p, r.Sources)
		printProxy(p, r.Proxy)
		for _, w := range r.Warnings {
			p.note("warning: %s", w)
		}
	}
	if len(commands) > 0 {
		fmt.Fprintln(p.out, "\nNo systemd unit was started. Run this under a supervisor, or in the background:")
	}
	for _, command := range commands {
		fmt.Fprintln(p.out, "  "+command)
	}
	if len(commands) > 0 {
		fmt.Fprintln(p.out, "Then, to wait until this host is ready, run 'firebreak join' without a token (with the same --dir, if you used one).")
	}
	return nil
}

const rolesJSON = `
roles | one object for each role on this host:
  role, fleet, region, name, address, warnings |
  home | the home region of an edge
  config | path of its configuration file
  changed | true if the role got a new certificate, address, home or proxy setting, or the worker daemon a new configuration file
  ready | true if the process runs and has passed the checks; false if no systemd unit runs it, or a short-lived node waits for peers that are gone
  run | if 'ready' is false: the command that starts the process
  sources | only for the worker daemon:
    name, answers |
  proxy | only with --proxy, --domain, --acme or --private:
    kind, http, https, health, private, acme, certificates |
    unit | the systemd unit that runs the proxy
`
