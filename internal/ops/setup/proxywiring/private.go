package proxywiring

import (
	"context"
	_ "embed"
	"strings"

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
)

//go:embed private.service
var privateUnitText string

func usesPrivateIP(p config.Proxy) bool { return strings.HasPrefix(p.Private, PrivateIP+":") }

func addPrivateIP(ctx context.Context, l installation.Layout) error {
	if err := writeOurs(l.SystemPath(privateUnitFile), privateUnitText); err != nil {
		return err
	}
	if err := systemctl(ctx, privateUnit, "enable"); err != nil { // this also reloads the units
		return err
	}
	return systemctl(ctx, privateUnit, "reload-or-restart")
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
	return nil, removeOurs(path)
}
