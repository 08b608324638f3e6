package join

import (
	"cmp"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// checkGiven returns an error if --global or --seed is invalid.
func (cfg Config) checkGiven() error {
	if role := cfg.Token.Role; len(cfg.Given.Seeds) > 0 && (role == config.RoleRouter || role == config.RoleEdge) {
		return exit.Usagef("only region nodes and global nodes have seeds: leave out --seed")
	}
	return cmp.Or(checkAddresses("--global", cfg.Given.Globals), checkAddresses("--seed", cfg.Given.Seeds))
}

func checkAddresses(flag string, list []string) error {
	if len(list) > renewal.MaxAddresses {
		return exit.Usagef("%s has %d addresses, over the limit of %d", flag, len(list), renewal.MaxAddresses)
	}
	for _, address := range list {
		if len(address) > renewal.MaxAddress {
			return exit.Usagef("%s has an address of %d bytes, over the limit of %d", flag, len(address), renewal.MaxAddress)
		}
		if err := config.CheckDialable(address); err != nil {
			return exit.Usagef("%s: %s", flag, token.Hide(err.Error()))
		}
	}
	return nil
}

// withGivenGlobals returns cfg with the given global nodes before those of its token, if it has one.
func (cfg Config) withGivenGlobals() Config {
	if len(cfg.Token.Globals) > 0 {
		cfg.Token.Globals = network.Distinct(cfg.Given.Globals, cfg.Token.Globals)
	}
	return cfg
}

// forRole returns cfg for one of the host's roles. Seeds are for the region node, or else the global node.
func (cfg Config) forRole(role config.Role, all []config.Role) Config {
	cfg.Token.Role = role
	for _, seeded := range []config.Role{config.RoleRegion, config.RoleGlobal} {
		if role == seeded {
			break
		}
		if slices.Contains(all, seeded) {
			cfg.Given.Seeds = nil
		}
	}
	return cfg
}

// rememberGlobals adds addresses to those that a process tries while it reaches no global node. So a
// token leads it to a rebuilt global node, even if that node does not answer at this moment.
func (cfg Config) rememberGlobals(f config.File, globals []string) {
	files := f.Shared().TLS.Files()
	given := renewal.Given{Globals: network.Distinct(renewal.ReadGiven(files).Globals, globals)}
	if err := given.Save(files); err != nil {
		cfg.Note("warning: cannot save the addresses of the token's global nodes: " + err.Error())
	}
}
