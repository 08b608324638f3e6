// Package installation knows how Firebreak lives on one host: where the files of each role are, what a new
// configuration file says, which name, address and ports the host has, and how a role is started and
// stopped. It calls no other host.
package installation

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// StateDir is the package's directory of databases, and the volume of its container.
const StateDir = "/var/lib/firebreak"

// Layout says where the files of a host are, and who runs its roles.
type Layout struct {
	Config, State, Run string // absolute directories

	Units bool     // systemd runs the roles, with the package's units
	Owner *Account // the user of the roles; nil means the caller
	dir   string   // as given to Open, but absolute
}

// Open returns the layout with all files below dir, and no units. For an empty dir it returns that
// of the package. It changes nothing.
func Open(dir string) (Layout, error) {
	if dir != "" {
		dir, err := filepath.Abs(dir)
		return Layout{Config: dir, State: dir, Run: dir, dir: dir}, err
	}
	if os.Geteuid() != 0 {
		return Layout{}, exit.Usagef(
			"only root may change /etc/firebreak: use sudo, or keep all files in a directory of your own with --dir")
	}
	l := Layout{Config: "/etc/firebreak", State: StateDir, Run: "/run/firebreak", Owner: lookUp("firebreak")}
	_, err := os.Stat("/run/systemd/system")
	if l.Units = err == nil; l.Units && l.Owner == nil {
		return l, exit.Usagef(
			"the user firebreak, which the systemd units run as, does not exist: install the package, or use --dir")
	}
	return l, nil
}

// ConfigFile returns the path of a role's configuration file.
func (l Layout) ConfigFile(role config.Role) string {
	return filepath.Join(l.Config, string(role)+".toml")
}

// SystemPath joins the elements of an absolute path outside Firebreak's own directories, such as a unit's.
// A layout with all files below one directory has that path there too.
func (l Layout) SystemPath(elements ...string) string { return l.dir + filepath.Join(elements...) }

// Files returns the paths of the certificate that a new configuration file names. Each role has its
// own file of authorities, because each replaces it at its own time.
func (l Layout) Files(role config.Role) identity.Files {
	return filesIn(l.keyDir(role), role)
}

// AuthorityDir returns the directory in which 'firebreak init' makes the authority.
func (l Layout) AuthorityDir() string { return filepath.Join(l.Config, "authority") }

// OperatorDir returns the directory of the first operator's certificate.
func (l Layout) OperatorDir() string { return filepath.Join(l.Config, "operator") }

func (l Layout) tlsDir() string { return filepath.Join(l.Config, "tls") }

func (l Layout) dataDir(role config.Role) string { return filepath.Join(l.State, string(role)) }

func (l Layout) socket() string { return filepath.Join(l.Run, "region.sock") }

func (l Layout) checkpointDir() string { return filepath.Join(l.State, "checkpoints") }

// Words returns the words of a command for this layout: args, and --dir if that is needed.
func (l Layout) Words(args ...string) []string {
	if l.dir != "" {
		return append(args, "--dir", l.dir)
	}
	return args
}

// Load reads the configuration file of a role as its process does. It returns nil if there is none.
func (l Layout) Load(role config.Role) (config.File, error) {
	f, _, err := LoadWithoutSettings(role, l.ConfigFile(role))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, exit.Usagef("fix or remove the configuration file:\n%w", err)
	}
	if err := ApplySettings(l.ConfigFile(role), f); err != nil {
		return nil, exit.Usagef("fix the file of --settings, and restart the process:\n%w", err)
	}
	return f, nil
}

// Roles returns those of config.Roles that have a configuration file. Each comes after those that it calls.
func (l Layout) Roles() (out []config.Role) {
	for _, role := range []config.Role{config.RoleGlobal, config.RoleRouter, config.RoleRegion, config.RoleEdge} {
		if _, err := os.Stat(l.ConfigFile(role)); err == nil {
			out = append(out, role)
		}
	}
	return out
}

// Lock creates the directories for configuration and certificates, and waits until no other command
// changes them.
func (l Layout) Lock(ctx context.Context) (unlock func(), err error) {
	if err := errors.Join(l.Owner.makeReadable(l.Config), l.Owner.makeDir(l.tlsDir()), l.makeKeyDirs()); err != nil {
		return nil, err
	}
	dir, err := os.Open(l.Config)
	if err != nil {
		return nil, err
	}
	for errors.Is(unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) {
		if backoff.Wait(ctx, 100*time.Millisecond) != nil {
			dir.Close()
			return nil, fmt.Errorf("another 'firebreak init', 'join' or 'leave' is running in %s: wait for it to finish", l.Config)
		}
	}
	return func() { dir.Close() }, nil
}

// CheckWritable returns an error if the unit of a role could not renew a certificate in these files.
func (l Layout) CheckWritable(role config.Role, f identity.Files) error {
	for _, path := range []string{f.Cert, f.Key, f.CA} {
		dir, _ := filepath.EvalSymlinks(filepath.Dir(path)) // empty if it does not exist
		tls, _ := filepath.EvalSymlinks(l.tlsDir())
		if !filepath.IsAbs(path) || l.Units && dir != tls && dir != filepath.Join(tls, string(role)) {
			return exit.Usagef(
				"the process would be unable to renew %s: copy the certificate, key and CA file to %s, "+
					"set their absolute paths under [tls] in %s, and join again",
				path, l.keyDir(role), l.ConfigFile(role))
		}
		if !l.Owner.owns(dir) {
			return exit.Usagef(
				"the process would be unable to renew %s: run 'chown firebreak: %s', and join again", path, filepath.Dir(path))
		}
	}
	return nil
}
