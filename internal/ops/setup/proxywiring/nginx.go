package proxywiring

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
)

// All sites of nginx share its worker_connections, and each open request uses two. With a package's value, a
// few hundred clients that wait for one hung app shut out all other apps. No included file can change it.

const (
	nginxConfig = "/etc/nginx/nginx.conf"

	nginxFiles       = "worker_rlimit_nofile 32768; # 'firebreak leave' removes this line.\n"
	nginxConnections = "worker_connections 16384; # 'firebreak leave' restores: "
)

// packagedConnections matches the values that nginx and its packages ship. Any other is the user's choice.
var packagedConnections = regexp.MustCompile(`(?m)^([ \t]*)(worker_connections[ \t]+(?:512|768|1024);[ \t]*)$`)

// raiseConnections raises a packaged limit of connections, and reports whether it has changed the file.
func (p *Plan) raiseConnections(ctx context.Context) (bool, error) {
	path := realPath(p.layout, nginxConfig)
	old := read(path)
	text := packagedConnections.ReplaceAllString(old, "${1}"+nginxConnections+"${2}")
	if text == old {
		return false, nil
	}
	if err := identity.ReplaceFile(path, []byte(nginxFiles+text), 0o644); err != nil {
		return false, err
	}
	if _, refusal := run(ctx, p.program, "-t"); refusal == nil {
		return true, nil
	}
	// The user may have set worker_rlimit_nofile already, in any file.
	p.Warnings = append(p.Warnings, "nginx takes only a few hundred requests at once, so one hung app can shut out all others: "+
		"set worker_connections to 16384 and worker_rlimit_nofile to 32768 in "+path)
	return false, identity.ReplaceFile(path, []byte(old), 0o644)
}

// restoreConnections undoes raiseConnections. If the user has changed either line, both stay.
func restoreConnections(l installation.Layout) error {
	path := realPath(l, nginxConfig)
	text := read(path)
	if !strings.Contains(text, nginxFiles) || !strings.Contains(text, nginxConnections) {
		return nil
	}
	text = strings.NewReplacer(nginxFiles, "", nginxConnections, "").Replace(text)
	return identity.ReplaceFile(path, []byte(text), 0o644)
}

// realPath returns the path of a proxy's file without symbolic links, so that a write keeps those.
func realPath(l installation.Layout, file string) string {
	path := l.SystemPath(file)
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}
