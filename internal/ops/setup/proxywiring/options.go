package proxywiring

import (
	"cmp"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// LetsEncrypt is the ACME directory that Caddy and Traefik get unless the user names another.
const LetsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// Options has the flags of 'firebreak join'. An empty one keeps what edge.toml says.
type Options struct {
	Kind    string
	Domains []string
	ACME    string // a URL, or "off"
	Private string // "on", "only" or "off"
}

// Any reports whether a flag was given.
func (o Options) Any() bool { return o.Kind+o.ACME+o.Private != "" || len(o.Domains) > 0 }

// applyTo returns the table [proxy] with the flags.
func (o Options) applyTo(l installation.Layout, p config.Proxy) (config.Proxy, error) {
	switch name := cmp.Or(o.Kind, p.Kind); {
	case name == "":
		return p, exit.Usagef("--domain, --acme and --private need a proxy: add --proxy caddy, or another")
	case !slices.Contains(config.ProxyKinds(), name):
		return p, exit.Usagef("--proxy needs one of %s", strings.Join(config.ProxyKinds(), ", "))
	case p.Kind == "":
		p = defaults(l, name)
	case p.Kind != name:
		return p, exit.Usagef("this edge serves %s: to change the proxy, run 'firebreak leave --role edge', and join with a new token", p.Kind)
	}
	if len(o.Domains) > 0 {
		p.Domains = o.Domains
	}
	p.ACME = cmp.Or(o.ACME, p.ACME)
	if p.ACME == "off" {
		p.ACME = ""
	}
	switch o.Private {
	case "":
	case "only":
		p.HTTP = ""
		p.HTTPS = ""
		p.Health = ""
		p.ACME = ""
		fallthrough
	case "on":
		p.Private = cmp.Or(p.Private, PrivateIP+":80")
	case "off":
		p.Private = ""
	default:
		return p, exit.Usagef("want --private, --private=only or --private=off")
	}
	if p.HTTP+p.HTTPS+p.Private == "" {
		return p, exit.Usagef("the proxy would have no listener: set proxy.http or proxy.https in %s, or use --private", l.ConfigFile(config.RoleEdge))
	}
	if err := p.Check(); err != nil {
		return p, exit.Usagef("the flags would give an invalid configuration: %w", err)
	}
	return p, nil
}

func defaults(l installation.Layout, name string) config.Proxy {
	p := config.Proxy{
		Kind: name, HTTP: ":80", HTTPS: ":443", Health: ":7780",
		Certificates: filepath.Join(l.Config, "certificates"), Settings: filepath.Join(l.Config, "routes"),
	}
	if p.SpeaksACME() {
		p.ACME = LetsEncrypt
	}
	return p
}

// editEdge puts the planned [proxy] and the template into the text of edge.toml. All other lines stay.
func (p *Plan) editEdge(old *config.Edge) error {
	path := p.layout.ConfigFile(config.RoleEdge)
	before := configfile.Fields(old.Proxy)
	for i, f := range configfile.Fields(p.Edge.Proxy) {
		if value := config.Render(f.Value); value != config.Render(before[i].Value) {
			p.text = installation.SetKey(p.text, "proxy", f.Key, value)
		}
	}
	if t, ok := templateOf(old); ok {
		p.template = t
	} else if exists(p.template.To) {
		return fmt.Errorf("the edge would overwrite %s: move that file away, and run this command again", p.template.To)
	} else {
		p.text = append(p.text, "\n# The routes.\n[[template]]\n"...)
		for _, f := range configfile.Fields(p.template) {
			if !f.Value.IsZero() {
				p.text = fmt.Appendf(p.text, "%s = %s\n", f.Key, config.Render(f.Value))
			}
		}
	}
	want := config.Render(reflect.ValueOf(p.Edge.Proxy))
	edited, err := parse(p.layout, p.text)
	if err != nil || config.Render(reflect.ValueOf(edited.Proxy)) != want {
		return exit.Usagef("this command cannot edit %s: write [proxy] and [[template]] as tables, with each value on one line", path)
	}
	p.Edge = edited
	return nil
}

func parse(l installation.Layout, text []byte) (*config.Edge, error) {
	f, err := config.Parse(config.RoleEdge, l.ConfigFile(config.RoleEdge), text)
	if err != nil {
		return nil, exit.Usagef("fix the configuration file:\n%w", err)
	}
	return f.(*config.Edge), nil
}
