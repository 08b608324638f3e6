package join

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
)

// LeaveConfig configures Leave.
type LeaveConfig struct {
	Layout installation.Layout
	Role   config.Role // empty means all that have joined

	Force       bool          // also leave as the last gateway, router or global node, or if nobody answers
	CopyOf      string        // this host is a copy of the host with this name, even if nothing shows that
	AllowShrink bool          // also leave with machines, or rows in users' tables
	Wait        time.Duration // for the machines of the drained worker to move; zero does not wait

	Note func(text string) // gets progress; required
}

// Left describes a role that has left.
type Left struct {
	Role     config.Role `json:"role"`
	Region   string      `json:"region,omitempty"`
	Name     string      `json:"name"`
	Machines uint64      `json:"machines"` // that went with it
	Kept     []string    `json:"kept"`     // paths that stay on the host
	Warnings []string    `json:"warnings"`

	Copy bool `json:"copy,omitempty"` // it was a copy, and the original stays in the fleet
}

// leaver takes one role out.
type leaver struct {
	LeaveConfig
	file    config.File
	files   identity.Files
	out     Left
	peers   []string // gRPC addresses of other nodes of its region
	refused bool     // its certificate is revoked, expired or unusable, so it calls nobody
	revoked bool     // a global node has said that it is revoked
	unsure  bool     // a global node got its revocation, and did not answer
}

// Leave takes the roles of this host out of the fleet, with their own certificates. It changes
// nothing before the checks of all roles have passed. It returns the roles that have left, also with
// an error.
func Leave(ctx context.Context, cfg LeaveConfig) ([]Left, error) {
	done := []Left{}
	if len(cfg.Layout.Roles()) == 0 && !hasWorker(cfg.Layout) {
		if cfg.Role == config.RoleWorker { // without the lock, which would create directories
			return cfg.clearWorker(ctx)
		}
		return done, nil
	}
	locking, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	unlock, err := cfg.Layout.Lock(locking)
	if err != nil {
		return done, err
	}
	defer unlock()
	if cfg.Role == config.RoleWorker {
		return cfg.leaveWorker(ctx)
	}
	all, err := cfg.leavers()
	if err != nil {
		return done, err
	}
	if err := cfg.markCopies(ctx, all); err != nil {
		return done, err
	}
	for _, l := range all {
		if err := l.check(ctx); err != nil {
			return done, err
		}
	}
	for _, l := range all {
		if err := l.leave(ctx); err != nil {
			return done, fmt.Errorf("%w\n%s has not left yet: run this command again to finish, or '%s' to stay",
				err, l.path(), fleet.Command(cfg.Layout.Words("join")...))
		}
		done = append(done, l.out)
	}
	return done, nil
}

// leavers returns the roles that leave. Each comes before the roles that it calls while it leaves.
func (cfg LeaveConfig) leavers() (all []*leaver, _ error) {
	for _, role := range slices.Backward(cfg.Layout.Roles()) {
		if cfg.Role != "" && role != cfg.Role {
			continue
		}
		f, err := cfg.Layout.Load(role)
		if err != nil {
			return nil, err
		} else if f == nil {
			continue
		}
		l := &leaver{LeaveConfig: cfg, file: f, files: f.Shared().TLS.Files()}
		l.Role = role
		l.out = Left{Role: role, Region: regionOf(f), Name: f.Shared().Node, Kept: []string{}, Warnings: []string{}}
		_, noHostKey := os.Stat(renewal.HostKeyFile(l.files)) // without one, unusable files may be hand-made
		if isHandMade(f) || noHostKey != nil && !cfg.Layout.OriginOf(role).Drafted && !installation.HasLeft(f.Shared().Data) {
			return nil, exit.Usagef("%s did not join with a token, so it cannot revoke itself: an operator must run '%s'. "+
				"To remove a different process on this host, use --role", l.path(), l.byOperator())
		}
		all = append(all, l)
	}
	return all, nil
}

// path returns the name of the process as an operator's commands take it.
func (l *leaver) path() string { return alarm.MemberPath(string(l.Role), l.out.Region, l.out.Name) }

func (l *leaver) byOperator() string { return fleet.Command("leave", l.path()) }

// leave revokes last, because the steps before it need the certificate.
func (l *leaver) leave(ctx context.Context) error {
	if l.out.Copy {
		return l.leaveCopy(ctx)
	}
	data := l.file.Shared().Data
	if err := l.drain(ctx); err != nil {
		return err
	}
	if l.Role == config.RoleRegion { // until now, the worker daemon has reported the machines that moved
		if err := l.stopWorker(ctx); err != nil {
			return err
		}
	}
	if err := l.Layout.Disable(ctx, l.Role, l.file); err != nil {
		return err
	}
	if l.refused && !installation.HasLeft(data) {
		l.warn("its certificate is revoked, expired or unusable, so the fleet was not notified")
	}
	if !l.refused {
		if err := l.unlessForced(notEvicted, l.takeOut(ctx)); err != nil {
			return err
		}
	}
	if err := installation.SetLeft(data, true); err != nil {
		return err
	}
	if !l.refused {
		err := l.resign(ctx)
		if err := l.unlessForced(notRevoked(err), err); err != nil {
			return err
		}
	}
	if l.Role == config.RoleRegion {
		if err := l.removeWorker(ctx, &l.out); err != nil {
			return err
		}
	}
	if err := l.removeProxy(ctx); err != nil {
		return err
	}
	return l.removeFiles()
}

// unlessForced returns err. With Force, an error that says that nobody answered becomes a warning.
func (l *leaver) unlessForced(what string, err error) error {
	switch {
	case exit.Code(err) != exit.Unanswered && !isDenied(err):
		return err
	case !l.Force:
		return fmt.Errorf("%s: try again later, or use --force to leave without notifying the fleet\n%w", what, err)
	}
	l.warn(what)
	return nil
}

func (l *leaver) warn(what string) {
	text := fmt.Sprintf("%s. If 'firebreak status' still lists it, an operator must run '%s'", what, l.byOperator())
	if !slices.Contains(l.out.Warnings, text) {
		l.out.Warnings = append(l.out.Warnings, text)
	}
}

// removeFiles removes the configuration file last: while it is there, Leave finds the role.
func (l *leaver) removeFiles() error {
	errs := []error{renewal.Remove(l.files)}
	for _, kind := range []string{staged, backup} {
		errs = append(errs, renewal.Remove(copyOf(l.files, kind)))
		removeAll(copyOf(l.files, kind).CA)
	}
	if l.Role == config.RoleGlobal {
		errs = append(errs, os.RemoveAll(filepath.Join(l.file.Shared().Data, installation.IssuerDir)))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	removeAll(roleIn(l.Layout, l.Role, l.file).RecordFile())
	if l.files.CA == l.Layout.Files(l.Role).CA { // another may be shared
		removeAll(l.files.CA)
	}
	kept := []string{l.file.Shared().Data}
	if r, ok := l.file.(*config.Region); ok {
		kept = append(kept, r.Checkpoint.Dir)
	}
	if e, ok := l.file.(*config.Edge); ok {
		kept = append(kept, e.Proxy.Certificates, e.Proxy.Settings)
	}
	if l.Role == config.RoleGlobal {
		kept = append(kept, l.Layout.AuthorityDir(), l.Layout.OperatorDir())
	}
	var err error
	if path := l.Layout.ConfigFile(l.Role); l.Layout.OriginOf(l.Role).Drafted {
		err = os.Remove(path)
	} else {
		kept, err = append(kept, path+".left"), os.Rename(path, path+".left")
	}
	for _, path := range kept {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			l.out.Kept = append(l.out.Kept, path)
		}
	}
	return errors.Join(err, l.Layout.SaveSettings(l.Role, config.Settings{}))
}
