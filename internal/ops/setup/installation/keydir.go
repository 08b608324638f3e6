package installation

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// keyDir returns the directory of a role's certificate and keys. In the package's layout each role has
// its own, which the other roles' units hide. A unit cannot hide a single key: the mount that covers a
// file is lost when a renewal replaces that file.
func (l Layout) keyDir(role config.Role) string {
	if l.dir != "" {
		return l.tlsDir()
	}
	return filepath.Join(l.tlsDir(), string(role))
}

// makeKeyDirs creates the directory of each role, and gives it to the roles' user. The unit of an edge
// that runs as root may have created it before.
func (l Layout) makeKeyDirs() error {
	for _, role := range config.Roles() {
		if err := os.Mkdir(l.keyDir(role), 0o750); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if l.Owner.owns(l.keyDir(role)) {
			continue
		}
		// That user owns the parent, and could put a link there.
		dir, err := os.OpenFile(l.keyDir(role), os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
		if err != nil {
			continue // CheckWritable reports it if the role joins
		}
		if err := errors.Join(dir.Chown(l.Owner.UID, l.Owner.GID), dir.Close()); err != nil {
			return err
		}
	}
	return nil
}

// KeyWarnings returns a warning for each role whose keys lie in the shared directory, if the host has
// other roles. Only an operator moves them, because other programs may use their paths.
func (l Layout) KeyWarnings() (warnings []string) {
	roles := l.Roles()
	if !l.Units || l.dir != "" || len(roles) < 2 {
		return nil
	}
	for _, role := range roles {
		f, _ := l.Load(role) // the role reports an invalid file
		if f == nil || f.Shared().TLS.Key != filesIn(l.tlsDir(), role).Key {
			continue
		}
		warnings = append(warnings, fmt.Sprintf("this host's other roles can read the keys of the %[1]s process. To hide them, run: "+
			`systemctl stop %[2]s; mv %[3]s[.-]* %[3]s/ && sed -i --follow-symlinks -E 's,/tls(/%[1]s[.-]),/tls/%[1]s\1,g' %[4]s; systemctl start %[2]s`,
			role, Unit(role), l.keyDir(role), l.ConfigFile(role)))
	}
	return warnings
}

func filesIn(dir string, role config.Role) identity.Files {
	base := filepath.Join(dir, string(role))
	return identity.Files{Cert: base + ".pem", Key: base + ".key", CA: base + "-ca.pem"}
}

// ProtectKeys undoes what Kubernetes does to a volume with an fsGroup: it lets the group read and write
// every file. A file that the group can only read stays, because an operator has chosen that.
func (l Layout) ProtectKeys() error {
	paths := []string{l.dataDir(config.RoleGlobal)} // its database has the key that issues certificates
	for _, dir := range []string{l.tlsDir(), l.AuthorityDir(), l.OperatorDir()} {
		entries, _ := os.ReadDir(dir) // most hosts have only the first
		for _, entry := range entries {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	var errs []error
	for _, path := range paths {
		info, err := os.Lstat(path)
		if err == nil && info.Mode().Type() != fs.ModeSymlink && info.Mode()&0o020 != 0 {
			errs = append(errs, os.Chmod(path, info.Mode()&0o700))
		}
	}
	return errors.Join(errs...)
}
