package proxywiring

import (
	"context"
	_ "embed"
	"errors"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// PrivateIP is the address at which containers find the private listener and its name server. It is the
// same on each host, so one Compose file fits all.
const PrivateIP = "169.254.77.1"

// The unit that provides PrivateIP is not part of the package, because the proxy needs the address to
// start, also after the package was removed or rolled back.
const (
	privateUnit     = "firebreak-private"
	privateUnitFile = unitDir + "/" + privateUnit + ".service"
	privateScript   = unitDir + "/" + privateUnit + ".sh"
)

//go:embed private.service
var privateUnitText string

//go:embed private.sh
var privateScriptText string

func usesPrivateIP(p config.Proxy) bool { return strings.HasPrefix(p.Private, PrivateIP+":") }

// CheckPrivateIP returns an error if only a firewall rule keeps other hosts from PrivateIP.
func CheckPrivateIP(l installation.Layout) error {
	path := l.SystemPath(privateUnitFile)
	if !exists(path) || strings.Contains(read(path), privateScript) {
		return nil
	}
	return errors.New("a flush of the firewall opens the private listener to other hosts: delete " + path + ", and run 'firebreak join --private'")
}

func addPrivateIP(ctx context.Context, l installation.Layout) error {
	if err := errors.Join(writeOurs(l.SystemPath(privateScript), privateScriptText), writeOurs(l.SystemPath(privateUnitFile), privateUnitText)); err != nil {
		return err
	}
	if CheckPrivateIP(l) == nil {
		removeFirewallDropIns(l)
	}
	if err := systemctl(ctx, privateUnit, "enable"); err != nil { // this also reloads the units
		return err
	}
	return systemctl(ctx, privateUnit, "restart") // the address stays meanwhile
}

// removeFirewallDropIns removes the files with which an older unit has followed the firewalls. They do no harm if they stay.
func removeFirewallDropIns(l installation.Layout) {
	paths, _ := filepath.Glob(l.SystemPath(unitDir, "*.service.d", privateUnit+".conf"))
	for _, path := range paths {
		_ = removeOurs(path)
		_ = syscall.Rmdir(filepath.Dir(path)) // it stays unless it is empty
	}
}

// removePrivateIP keeps the address if Traefik would not start without it.
func removePrivateIP(ctx context.Context, l installation.Layout) (warnings []string, _ error) {
	path := l.SystemPath(privateUnitFile)
	if !exists(path) {
		return nil, nil
	}
	if static := traefikStatic(l); strings.Contains(read(static), PrivateIP+":") {
		return []string{"the address " + PrivateIP + " stays, because " + static + " names it: " +
			"remove that entry point, and run 'systemctl disable --now " + privateUnit + "'"}, nil
	}
	if err := systemctl(ctx, privateUnit, "disable", "--now"); err != nil {
		return nil, err
	}
	script := l.SystemPath(privateScript)
	if exists(script) {
		if _, err := run(ctx, "sh", script, "remove"); err != nil {
			return nil, err
		}
	}
	removeFirewallDropIns(l)
	return nil, errors.Join(removeOurs(path), removeOurs(script), reloadUnits(ctx))
}
