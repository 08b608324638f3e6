// Package proxywiring connects the proxy that is installed on this host to its edge, and disconnects it.
//
// [NewPlan] checks the host and changes nothing, so it can run before a token is used. [Plan.Apply] and
// [Remove] may be repeated after a failure. They edit lines of edge.toml, the Caddyfile and nginx.conf. Any other
// file is replaced or removed only if this package wrote it, and nobody has edited it since.
package proxywiring

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/system/unitenv"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

const (
	shareDir   = proxyconfig.Dir
	unitDir    = "/etc/systemd/system"
	edgeDropIn = unitDir + "/firebreak-edge.service.d/firebreak-proxy.conf"
)

// Plan describes the wiring of one proxy. It is not safe for concurrent use.
type Plan struct {
	Edge     *config.Edge // the edge's configuration after Apply
	Warnings []string

	layout   installation.Layout
	kind     kind
	text     []byte // of edge.toml
	program  string // path of the proxy
	template config.Template
	precheck string            // a shell command that checks the proxy without the routes
	account  string            // the user that must be able to read the template's output
	files    map[string]string // texts by path; the proxy reads them at its start

	proposesCount bool // the plan adds an address as proxy.count
}

// NewPlan checks that the proxy can be wired to the edge whose configuration file has this text.
func NewPlan(ctx context.Context, l installation.Layout, o Options, text []byte) (*Plan, error) {
	old, err := parse(l, text)
	if err != nil {
		return nil, err
	}
	proxy, err := o.applyTo(l, old.Proxy)
	if err != nil {
		return nil, err
	}
	if !l.Units {
		return nil, exit.Usagef("--proxy needs systemd, and does not work with --dir: leave it out, "+
			"and give the edge 'firebreak template --example %s-routes' yourself: docs/guides/without-package.md shows how", proxy.Kind)
	}
	p := &Plan{Edge: new(*old), layout: l, kind: kinds[proxy.Kind], text: text, files: map[string]string{}}
	p.Edge.Proxy = proxy
	p.proposeCount()
	p.template.From = l.SystemPath(shareDir, p.kind.template)
	p.template.To = l.SystemPath(p.kind.output)
	if err := p.findPrograms(); err != nil {
		return nil, err
	}
	if err := p.kind.prepare(p, ctx); err != nil {
		return nil, err
	}
	if err := p.editEdge(old); err != nil {
		return nil, err
	}
	if err := p.checkPorts(ctx); err != nil {
		return nil, err
	}
	p.warnOfSELinux()
	return p, p.checkProxy(ctx)
}

// Unit returns the name of the proxy's systemd unit.
func (p *Plan) Unit() string { return p.kind.unit }

func (p *Plan) findPrograms() (err error) {
	name := p.Edge.Proxy.Kind
	if p.program, err = exec.LookPath(name); err != nil {
		return fmt.Errorf("%s is not installed: %s, and run this command again", name, p.kind.install)
	}
	if dir := p.layout.SystemPath(shareDir); !exists(dir) {
		return fmt.Errorf("%s is missing: install Firebreak's package", dir)
	}
	for _, program := range []string{"ip", "iptables"} {
		if _, err := exec.LookPath(program); err != nil && usesPrivateIP(p.Edge.Proxy) {
			return errors.New("--private needs ip and iptables: run 'apt install iproute2 iptables', and run this command again")
		}
	}
	return nil
}

// checkProxy checks the configuration that the proxy has today. If that fails, no route could pass.
func (p *Plan) checkProxy(ctx context.Context) error {
	if p.precheck == "" || exists(p.template.To) { // the edge may have to repair its own file
		return nil
	}
	env, unread := unitenv.Read(ctx, p.kind.unit)
	if _, err := runWith(ctx, env, "sh", "-c", p.precheck); err != nil {
		return fmt.Errorf("%s refuses its present configuration: fix that, and run this command again\n%w", p.Edge.Proxy.Kind, errors.Join(err, unread))
	}
	return nil
}

// templateOf returns the template that Apply has added to an edge. The user may have edited it since.
func templateOf(e *config.Edge) (config.Template, bool) {
	i := slices.IndexFunc(e.Templates, func(t config.Template) bool {
		return e.Proxy.Kind != "" && filepath.Base(t.To) == filepath.Base(kinds[e.Proxy.Kind].output)
	})
	if i < 0 {
		return config.Template{}, false
	}
	return e.Templates[i], true
}
