package join

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// Readdress gives all roles that have joined the address of cfg, or a new one if the host has lost
// the detected one. It waits for none of them, because each may need the others. It returns those that
// have moved.
func Readdress(ctx context.Context, cfg Config) (moved map[config.Role]Enrolled, _ error) {
	unlock, err := cfg.Layout.Lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	moved = map[config.Role]Enrolled{}
	lacks := ""
	for _, role := range Joined(cfg.Layout) {
		cfg.Token = token.Token{Role: role}
		f, err := cfg.Layout.Load(role)
		if err != nil {
			return nil, err
		}
		if err := cfg.checkSame(f); err != nil {
			return nil, err
		}
		e, err := cfg.readdress(ctx)
		if err != nil {
			return nil, err
		}
		if e.Changed {
			moved[role] = e
		}
		if at := installation.Advertised(e.File); net.ParseIP(at) != nil && !installation.HasIP(at) {
			lacks = at
		}
	}
	if lacks != "" {
		cfg.Note(fmt.Sprintf("this host advertises %s, but does not have that address; unless it is behind a NAT, run: %s",
			lacks, fleet.Command(cfg.Layout.Words("join", "--address", "ADDRESS")...)))
	}
	return moved, nil
}

// After returns e for a role that Readdress has moved before. moved may be zero.
func (e Enrolled) After(moved Enrolled) Enrolled {
	if !e.Changed {
		e.Changed = moved.Changed
		e.follows = moved.follows
	}
	return e
}

// readdress writes a new address into the configuration file if one is due, and restarts the unit.
// It checks the ports of a role that does not run.
func (cfg Config) readdress(ctx context.Context) (e Enrolled, _ error) {
	l := cfg.Layout
	role := cfg.Token.Role
	written, err := config.Load(role, l.ConfigFile(role))
	if err != nil {
		return e, err
	}
	text, e, err := cfg.draftAddress(ctx, written)
	if err == nil {
		err = cmp.Or(installation.ApplySettings(l.ConfigFile(role), written), installation.ApplySettings(l.ConfigFile(role), e.File))
	}
	if err == nil && !l.Runs(ctx, role, written) {
		err = installation.CheckPorts(e.File)
	}
	if err != nil || !e.Changed {
		return e, err
	}
	if err := cfg.redirect(written, e.File); err != nil { // first, so that a repetition finds the old address
		return e, err
	}
	return e, cfg.whileStopped(ctx, func() error { return l.Write(role, text) })
}

// draftAddress returns a new text for the configuration file, if --address differs from the file, or
// the host has lost its detected address and has another.
func (cfg Config) draftAddress(ctx context.Context, written config.File) ([]byte, Enrolled, error) {
	l := cfg.Layout
	role := cfg.Token.Role
	same := Enrolled{File: written}
	old := installation.Hosts(written)
	current, detected, err := installation.LoadWithoutSettings(role, l.ConfigFile(role))
	if err != nil || len(old) == 0 || cfg.Address == "" && (detected == "" || installation.HasIP(detected)) {
		return nil, same, err
	}
	to, err := cfg.nextAddress(ctx, written, current)
	switch {
	case err != nil && cfg.Address == "":
		cfg.Note(fmt.Sprintf("this host has lost its address %s, and has no new one yet: %v", detected, err))
		return nil, same, nil
	case err != nil || slices.Equal(old, []string{to.Host}):
		return nil, same, err
	case detected == "" && to.Host == old[0]: // the user has chosen another address for gossip
		return nil, same, nil
	}
	text, f, err := l.Readdress(role, to)
	if err != nil {
		return nil, same, err
	}
	if !to.Detected && (installation.Advertised(f) != to.Host || l.OriginOf(role) == installation.Origin{}) {
		return nil, same, exit.Usagef("--address is %s, but %s says %s: leave out the flag, or change the file",
			to.Host, l.ConfigFile(role), old[0])
	}
	cfg.Note(fmt.Sprintf("the address in %s is now %s", l.ConfigFile(role), to.Host))
	return text, Enrolled{File: f, Changed: true, follows: len(config.Changed(current, f)) == 0}, nil
}

// nextAddress returns the given address, or the one that the process has found by itself, or else a
// detected one of any kind.
func (cfg Config) nextAddress(ctx context.Context, written, current config.File) (installation.Address, error) {
	if found := network.Without(installation.Hosts(current), installation.Hosts(written)...); cfg.Address == "" && len(found) > 0 {
		return installation.Address{Host: found[0], Detected: true}, nil
	}
	return cfg.Layout.FindAddress(ctx, cfg.Address, network.Distinct(cfg.Token.Globals, knownTo(written).globals))
}

// redirect points this host's other roles and the user's contexts to the new address of a role.
func (cfg Config) redirect(old, next config.File) error {
	from := renewal.AddressesOf(old).GetGrpc()
	to := renewal.AddressesOf(next).GetGrpc()
	if from == to {
		return nil
	}
	switch cfg.Token.Role {
	case config.RoleGlobal:
		cfg.Note(fmt.Sprintf("existing tokens name %s: create new ones, or add --global %s to 'firebreak join'", from, to))
	case config.RoleRouter:
		cfg.Note(fmt.Sprintf("contexts of other users, and proxies that embed the catalog, may name the router %s: change it to %s", from, to))
	}
	if err := redirectContexts(old.Shared().Fleet, from, to); err != nil {
		cfg.Note(fmt.Sprintf("your contexts may still name %s: %v", from, err))
	}
	return cfg.Layout.Redirect(cfg.Token.Role, from, to)
}

// redirectContexts replaces an address in the user's contexts of a fleet.
func redirectContexts(fleetName, from, to string) error {
	all, err := client.ReadContexts()
	if err != nil {
		return err
	}
	changed := false
	for name, s := range all.Contexts {
		operator, err := identity.Load(identity.Files{Cert: s.Cert, Key: s.Key, CA: s.CA})
		if err != nil || operator.ID().Fleet != fleetName {
			continue
		}
		if slices.Contains(s.Router, from) {
			s.Router = network.Distinct([]string{to}, network.Without(s.Router, from))
			changed = true
		}
		if s.Node == from {
			s.Node = to
			changed = true
		}
		all.Contexts[name] = s
	}
	if !changed {
		return nil
	}
	return all.Write()
}
