package join

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/clone"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

func roleIn(l installation.Layout, role config.Role, f config.File) clone.Role {
	return clone.Role{Path: l.ConfigFile(role), File: f}
}

// joinedRoles returns the roles that have joined. It skips those whose file is invalid.
func joinedRoles(l installation.Layout) (all []clone.Role) {
	for _, role := range Joined(l) {
		if f, _ := l.Load(role); f != nil {
			all = append(all, roleIn(l, role, f))
		}
	}
	return all
}

// CheckOriginal returns an error if a role of this host is a copy. address is that of --address, or "".
func CheckOriginal(ctx context.Context, l installation.Layout, address string) error {
	for _, r := range joinedRoles(l) {
		if err := r.Check(ctx, address); err != nil {
			return err
		}
	}
	return nil
}

// CheckNoCopy returns an error if the disk says that this host is a copy, so that a command there cannot
// change the original's fleet by mistake. It looks at the package's directory, and at the one in which
// init has put an operator's certificate.
func CheckNoCopy(cert string) error {
	for _, dir := range []string{"", filepath.Dir(filepath.Dir(cert))} {
		l, err := installation.Open(dir)
		if err != nil { // this user cannot read the package's files
			continue
		}
		for _, r := range joinedRoles(l) {
			if err := r.CheckRecord(); err != nil {
				return fmt.Errorf("run this command on another host, because it would reach the original's fleet %s: %w", r.File.Shared().Fleet, err)
			}
		}
	}
	return nil
}

// AcceptMove makes this machine the original of all roles on its disk.
func AcceptMove(ctx context.Context, cfg Config) error {
	if err := clone.Adopt(ctx, cfg.Address, joinedRoles(cfg.Layout)...); err != nil {
		return err
	}
	return cfg.adoptWorker(ctx)
}

// adoptWorker records this machine for the worker daemon, if its node has joined and is no copy.
func (cfg Config) adoptWorker(ctx context.Context) error {
	if !hasWorker(cfg.Layout) || !slices.Contains(Joined(cfg.Layout), config.RoleRegion) {
		return nil
	}
	return clone.Adopt(ctx, "", roleIn(cfg.Layout, config.RoleWorker, &config.Worker{}))
}

// enrollCopy is Enroll for a role that Check has refused. With a token, the role joins as a new host. If
// the fleet does not admit it, all files return to their places, so that --moved still works.
func (cfg Config) enrollCopy(ctx context.Context, old config.File, refusal error) (Enrolled, error) {
	l := cfg.Layout
	role := cfg.Token.Role
	if len(cfg.Token.Globals) == 0 {
		return Enrolled{}, refusal
	}
	original := old.Shared().Node
	cfg.Note("this host is a copy of " + original + ": joining as a new host")
	if name, _ := installation.Name(); name == original && cfg.Name == "" && cfg.Token.Name == "" {
		cfg.Name = numbered(name)
	}
	oldText, err := configfile.ReadText(l.ConfigFile(role))
	if err != nil {
		return Enrolled{}, err
	}
	kept, err := setAside(ctx, l, role, old)
	if err != nil {
		return Enrolled{}, err
	}
	f, err := cfg.enrollFirst(ctx)
	if _, noCertificate := os.Stat(l.Files(role).Cert); err != nil && noCertificate != nil {
		return Enrolled{}, errors.Join(err, kept.restore(), errors.New(refusal.Error())) // the exit code is that of err
	}
	cfg.Note("the files of " + original + " are kept in " + strings.Join(kept.paths(), ", "))
	if err != nil {
		return Enrolled{}, err
	}
	if merged, err := cfg.keepSettings(ctx, oldText); err != nil {
		cfg.Note(fmt.Sprintf("warning: copy your own settings from the old file to %s: %v", l.ConfigFile(role), err))
	} else {
		f = merged
	}
	return Enrolled{File: f, Changed: true}, cfg.resumeWorker(ctx)
}

// numbered returns a name for a copy that has kept the hostname of its original.
func numbered(name string) string {
	suffix := fmt.Sprintf("-%05d", rand.N(100_000))
	return strings.TrimRight(name[:min(len(name), fleet.MaxNodeName-len(suffix))], "-") + suffix
}

// resumeWorker lets the worker daemon of a copy work for the node that has joined in its place.
func (cfg Config) resumeWorker(ctx context.Context) error {
	if cfg.Token.Role != config.RoleRegion || !hasWorker(cfg.Layout) {
		return nil
	}
	if w, _ := cfg.Layout.LoadWorker(); w != nil && w.Address != "" && !installation.HasIP(w.Address) {
		cfg.Note(fmt.Sprintf("warning: %s gives machines the address %s: change it if it is the original's",
			cfg.Layout.ConfigFile(config.RoleWorker), w.Address))
	}
	if err := cfg.adoptWorker(ctx); err != nil || !cfg.Layout.Units {
		return err
	}
	return installation.Systemctl(ctx, config.RoleWorker, "restart", "--no-block")
}

// markCopies finds the roles that must leave without a word to the fleet. An edge has no address that
// could show a copy, so it counts as one if another role does.
func (cfg LeaveConfig) markCopies(ctx context.Context, all []*leaver) error {
	if cfg.CopyOf != "" && !slices.ContainsFunc(all, func(l *leaver) bool { return l.out.Name == cfg.CopyOf }) {
		return exit.Usagef("no process on this host has the name %s: run this command on the copy", cfg.CopyOf)
	}
	for _, l := range all {
		l.out.Copy = cfg.CopyOf != "" || roleIn(l.Layout, l.Role, l.file).Check(ctx, "") != nil ||
			l.Role == config.RoleEdge && CheckOriginal(ctx, l.Layout, "") != nil
	}
	return nil
}

// leaveCopy changes only this host, because the role's keys would revoke the original.
func (l *leaver) leaveCopy(ctx context.Context) error {
	if err := checkOwnFiles(l.Layout, l.Role, l.file); err != nil { // before the original's daemon is stopped
		return err
	}
	if l.Role == config.RoleRegion {
		if err := l.stopWorker(ctx); err != nil {
			return err
		}
		if err := l.removeWorker(ctx, &l.out); err != nil {
			return err
		}
	}
	kept, err := setAside(ctx, l.Layout, l.Role, l.file)
	l.out.Kept = append(l.out.Kept, kept.paths()...)
	l.out.Warnings = append(l.out.Warnings, fmt.Sprintf("the original stays in the fleet, and its keys are still on this disk. "+
		"If the original is gone, an operator must run '%s'", l.byOperator()))
	if err != nil {
		return err
	}
	return l.removeProxy(ctx)
}
