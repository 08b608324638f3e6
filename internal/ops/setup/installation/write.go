package installation

import (
	"bytes"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// Write writes the configuration file of a role, as UTF-8 without a byte order mark. A file with CRLF
// line ends keeps them. A symbolic link stays, and its target gets the text.
func (l Layout) Write(role config.Role, text []byte) error {
	path := l.ConfigFile(role)
	if target, err := filepath.EvalSymlinks(path); err == nil && mayFollow(l.Config, target) {
		path = target
	}
	if old, _ := identity.ReadRegular(path); bytes.Contains(old, []byte("\r\n")) { // a new file gets LF
		text = bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))
	}
	return identity.ReplaceFile(path, text, 0o644)
}

// mayFollow reports whether this process may write through a link in dir. A link in another user's
// directory must lead to a file of that user, who could otherwise make root overwrite any file.
func mayFollow(dir, target string) bool {
	var from, to unix.Stat_t
	if unix.Stat(dir, &from) != nil || unix.Stat(target, &to) != nil {
		return false
	}
	return int(from.Uid) == os.Geteuid() || from.Uid == to.Uid
}
