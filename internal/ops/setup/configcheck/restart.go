package configcheck

import (
	"context"
	"errors"
	"os/exec"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/proxywiring"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

// checkRestart returns every reason why an edge would not serve its routes after a restart.
func checkRestart(ctx context.Context, f *config.Edge) (notes []string, err error) {
	specs, err := Templates(f)
	errs := []error{err}
	if f.Proxy.Kind == "caddy" {
		if program, err := exec.LookPath("caddy"); err == nil {
			errs = append(errs, proxywiring.CheckCaddy(ctx, program))
		} else { // it may run in a container
			notes = append(notes, "caddy is not on this host, so check yourself that it is 2.11 or later, "+
				"and that it sees the whole directory of the template's output at the same path")
		}
	}
	if isOwnHost(f) && template.NeedRoutes(specs) {
		directories := backend.Proxy{Kind: f.Proxy.Kind, Certificates: f.Proxy.Certificates, Settings: f.Proxy.Settings}
		errs = append(errs, template.CheckRestart(directories, specs))
	}
	if f.Proxy.Kind == "envoy" {
		more, err := checkEnvoy(template.ListenersFile(specs), f.Proxy.Settings)
		notes = append(notes, more...)
		errs = append(errs, err)
	}
	if err := proxywiring.CheckPrivateIP(installation.Layout{}); err != nil && f.Proxy.Private != "" {
		notes = append(notes, err.Error())
	}
	if isOwnHost(f) && !f.CertificateOnly {
		unchecked, err := checkPaths(f)
		notes = append(notes, unchecked...)
		errs = append(errs, err)
	}
	return notes, errors.Join(errs...)
}

// isOwnHost reports whether the edge runs on this host. Users also check files on a laptop, or in CI.
func isOwnHost(f *config.Edge) bool { return !isMissing(f.TLS.Key) }
