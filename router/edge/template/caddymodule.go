package template

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/router/edge/internal/listing"
)

// caddyModules are those of one version of the program.
type caddyModules struct {
	program listing.File
	names   []string
}

// caddyHas reports whether the program caddy in PATH has a module. An older Caddy refuses a whole file for
// one directive that it does not know. The file is written anew when the program changes.
func (p *pass) caddyHas(ctx context.Context, module string) (bool, error) {
	program, _ := exec.LookPath("caddy") // without one, it is empty
	file := listing.Stat(program)
	p.outdated = append(p.outdated, func() bool { return listing.Stat(program) != file })
	known := &p.inputs.caddy
	if file != known.program && program != "" {
		ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
		defer cancel()
		list, err := exec.CommandContext(ctx, program, "list-modules").Output()
		if err != nil {
			return false, fmt.Errorf("%s list-modules: %w", program, err)
		}
		*known = caddyModules{file, strings.Fields(string(list))}
	}
	return slices.Contains(known.names, module), nil
}
