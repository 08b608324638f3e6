package proxywiring

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/system/account"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// restartFile exists in the configuration directory from a change that needs a restart of the proxy until
// that restart, so that a repeated Apply makes up for it.
const restartFile = ".restart-proxy"

// Apply writes the files, and starts the proxy with them. The caller holds the layout's lock, and restarts
// the edge afterwards.
func (p *Plan) Apply(ctx context.Context) error {
	for _, step := range []func() error{p.markRestart, p.writeEdge, p.createOutput, p.setKernelSwitch} {
		if err := step(); err != nil {
			return err
		}
	}
	for path, text := range p.files {
		if err := writeOurs(p.layout.SystemPath(path), text); err != nil {
			return err
		}
	}
	if err := reloadUnits(ctx); err != nil {
		return err
	}
	if usesPrivateIP(p.Edge.Proxy) {
		if err := addPrivateIP(ctx, p.layout); err != nil {
			return err
		}
		return p.startProxy(ctx)
	}
	if err := p.startProxy(ctx); err != nil { // first, because its files may still name the address
		return err
	}
	warnings, err := removePrivateIP(ctx, p.layout)
	p.Warnings = append(p.Warnings, warnings...)
	return err
}

// ChangesEdge reports whether Apply would change edge.toml.
func (p *Plan) ChangesEdge() bool {
	old, _ := p.layout.Load(config.RoleEdge)
	return old == nil || len(config.Changed(old, p.Edge)) > 0
}

func (p *Plan) markRestart() error {
	// The user may have added entry points, which Traefik could not open without the private address.
	due := p.Edge.Proxy.Kind == "traefik" && p.files[p.kind.static] == "" && p.ChangesEdge()
	for path, text := range p.files {
		due = due || isDue(p.layout.SystemPath(path), text)
	}
	if !due {
		return nil
	}
	return os.WriteFile(filepath.Join(p.layout.Config, restartFile), nil, 0o600)
}

// writeEdge writes the two files by which Remove knows a wired proxy, so it comes before the proxy's files.
func (p *Plan) writeEdge() error {
	asRoot, err := os.ReadFile(p.layout.SystemPath(shareDir, "edge-as-root.conf"))
	if err != nil {
		return err
	}
	for _, dir := range []string{p.Edge.Proxy.Certificates, p.Edge.Proxy.Settings} {
		if dir == "" {
			continue
		}
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	if err := writeOurs(p.layout.SystemPath(edgeDropIn), string(asRoot)); err != nil {
		return err
	}
	return p.layout.Write(config.RoleEdge, p.text)
}

// createOutput lets only root and the proxy's group read the template's output, which has the routes' settings.
// The edge keeps that, and gives the group to its copies of the certificates too.
func (p *Plan) createOutput() error {
	path := p.template.To
	if err := makeDir(filepath.Dir(path)); err != nil {
		return err
	}
	if !exists(path) {
		if err := identity.ReplaceFile(path, []byte(p.kind.empty), 0o640); err != nil {
			return err
		}
	}
	for _, file := range append(hiddenFiles(path), path) {
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
			_ = os.Chmod(file, info.Mode()&^0o007) // the edge may just have removed it
		}
	}
	if p.layout.Owner == nil || p.account == "" { // one user runs everything, or the proxy reads as root
		return nil
	}
	user, err := account.ByName(p.account)
	if err != nil {
		return fmt.Errorf("look up the proxy's user: %w; 'systemd-sysusers' creates those of packages", err)
	}
	gid, _ := strconv.Atoi(user.Gid) // it is a number on Unix
	return os.Chown(path, 0, gid)
}

func (p *Plan) startProxy(ctx context.Context) error {
	verb := "start"
	changed, err := p.editMainFile(ctx)
	if err != nil {
		return err
	}
	if changed {
		verb = "reload-or-restart"
	}
	mark := filepath.Join(p.layout.Config, restartFile)
	if exists(mark) {
		verb = "restart"
	}
	for _, verb := range []string{"enable", verb} {
		if err := systemctl(ctx, p.kind.unit, verb); err != nil {
			return err
		}
	}
	return os.RemoveAll(mark)
}

// editMainFile changes the lines that only the user's own configuration can have. It reports whether there were any.
func (p *Plan) editMainFile(ctx context.Context) (bool, error) {
	switch p.Edge.Proxy.Kind {
	case "caddy":
		return setCaddyImport(p.layout, true)
	case "nginx":
		return p.raiseConnections(ctx)
	}
	return false, nil
}
