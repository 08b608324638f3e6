package template

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// caddyModules are those of one version of the program.
type caddyModules struct {
	fingerprint string
	names       []string
}

// caddyHas reports whether the program caddy in PATH has a module. An older Caddy refuses a whole file for
// one directive that it does not know. The file is written anew when the program changes.
func (p *pass) caddyHas(ctx context.Context, module string) (bool, error) {
	program, _ := exec.LookPath("caddy") // without one, the fingerprint is empty
	fingerprint := fingerprintOf(program)
	p.outdated = append(p.outdated, func() bool { return fingerprintOf(program) != fingerprint })
	known := &p.inputs.caddy
	if fingerprint != known.fingerprint && program != "" {
		ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
		defer cancel()
		list, err := exec.CommandContext(ctx, program, "list-modules").Output()
		if err != nil {
			return false, fmt.Errorf("%s list-modules: %w", program, err)
		}
		*known = caddyModules{fingerprint, strings.Fields(string(list))}
	}
	return slices.Contains(known.names, module), nil
}
