package proxywiring

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// Remove undoes Apply for an edge that has stopped. The user's own sites, certificates and settings stay.
// It does nothing to a proxy that was wired by hand. A proxy that does not take the change is a warning.
func Remove(ctx context.Context, l installation.Layout, e *config.Edge) (warnings []string, _ error) {
	if !l.Units || !exists(l.SystemPath(edgeDropIn)) {
		return nil, nil
	}
	if t, ok := templateOf(e); ok {
		if err := errors.Join(removeRoutes(ctx, l, e.Proxy.Kind, t.To), reloadUnits(ctx)); err != nil {
			return nil, err
		}
		if unit := kinds[e.Proxy.Kind].unit; t.Reload != "" && systemctl(ctx, unit, "is-active") == nil {
			if err := systemctl(ctx, unit, "reload"); err != nil {
				warnings = append(warnings, "the proxy still serves the old routes: fix its configuration, and reload it. "+err.Error())
			}
		}
	}
	more, err := removePrivateIP(ctx, l)
	if err != nil {
		return warnings, err
	}
	for _, dir := range []string{e.Proxy.Certificates, e.Proxy.Settings} {
		_ = syscall.Rmdir(dir) // it stays unless it is empty
	}
	return append(warnings, more...), errors.Join(removeOurs(l.SystemPath(edgeDropIn)), reloadUnits(ctx))
}

// removeRoutes removes the files of a proxy.
func removeRoutes(ctx context.Context, l installation.Layout, name, output string) (err error) {
	k := kinds[name]
	switch {
	case name == "caddy":
		if _, err = setCaddyImport(l, false); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	case name == "nginx":
		err = restoreConnections(l)
	case name == "haproxy": // its directory stays, because the running process reads that at each reload
		err = removeOurs(l.SystemPath(haproxyDropIn))
	case k.static != "" && !servesOthers(l, k, output):
		err = removeUnit(ctx, l, k)
	}
	if err := errors.Join(err, removeOurs(l.SystemPath(sysctlFile(name)))); err != nil {
		return err
	}
	if name == "envoy" && exists(l.SystemPath(k.static)) { // it does not start without the file
		err = identity.ReplaceFile(output, []byte(k.empty), 0o640)
	} else {
		err = os.RemoveAll(output)
	}
	for _, path := range hiddenFiles(output) {
		err = errors.Join(err, os.RemoveAll(path))
	}
	return err
}

// hiddenFiles returns what the edge keeps beside an output: its backup, and copies of keys.
func hiddenFiles(output string) []string {
	paths, _ := filepath.Glob(filepath.Join(filepath.Dir(output), "."+filepath.Base(output)+".*"))
	return paths
}

// servesOthers reports whether the user has added something to a proxy whose unit Apply may have written.
func servesOthers(l installation.Layout, k kind, output string) bool {
	files := []string{l.SystemPath(k.static), l.SystemPath(k.unitFile())}
	if k.unit == "traefik" {
		dynamic, _ := filepath.Glob(filepath.Join(filepath.Dir(output), "[^.]*"))
		files = append(append(files, dynamic...), traefikStatic(l))
	}
	return slices.ContainsFunc(files, func(path string) bool { return path != output && exists(path) && !isOurs(path) })
}

func removeUnit(ctx context.Context, l installation.Layout, k kind) error {
	if exists(l.SystemPath(k.unitFile())) {
		if err := systemctl(ctx, k.unit, "disable", "--now"); err != nil {
			return err
		}
	}
	return errors.Join(removeOurs(l.SystemPath(k.unitFile())), removeOurs(l.SystemPath(k.static)))
}
