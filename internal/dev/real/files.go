package real

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
)

// controlFile is the name of a node's control file, in its directory.
const controlFile = "control.toml"

// paths has the places of a fleet's files.
type paths struct {
	dir       string
	sockets   string // create the directory for Unix sockets; empty if each is in its node's
	temporary string // directory to remove at the end; empty for none
}

func (p paths) node(n devfleet.Node) string {
	return filepath.Join(p.dir, filepath.FromSlash(n.String()))
}

// bug returns the file that switches the bug of package poison on, for every region node.
func (p paths) bug() string { return filepath.Join(p.dir, "bug") }

// openLog opens the file to which a node's log is appended.
func (p paths) openLog(n devfleet.Node) (*os.File, error) {
	if err := os.MkdirAll(p.node(n), 0o700); err != nil {
		return nil, err
	}
	return os.OpenFile(filepath.Join(p.node(n), "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
}

// Dir returns the directory of the fleet. Commands of firebreak take it as --dev.
func (p paths) Dir() string { return p.dir }

// DB returns the database of a node: the file of a region node, the directory of a
// global node with its file per shard, the directory of a router with its last good map.
func (p paths) DB(n devfleet.Node) string {
	if n.Role == devfleet.Region {
		return filepath.Join(p.node(n), "node.db")
	}
	return p.node(n)
}

// Wipe removes the database of a region node, or the last-good files of a router, as if it had a
// new disk. The node must not run.
func (p paths) Wipe(n devfleet.Node) error {
	pattern := p.DB(n) + "*"
	if n.Role != devfleet.Region {
		pattern = filepath.Join(p.DB(n), "*.last-good")
	}
	files, err := filepath.Glob(pattern)
	for _, file := range files {
		err = errors.Join(err, os.RemoveAll(file))
	}
	return err
}

// Break gives the program of every region node a bug: it fails on peers' rows
// of app [poison.App]. A process of its own ends, else the store panics.
func (p paths) Break() error {
	if err := os.WriteFile(p.bug(), nil, 0o600); err != nil {
		return fmt.Errorf("inject the bug into the nodes: %w", err)
	}
	return nil
}

// Repair takes the bug away.
func (p paths) Repair() error {
	if err := os.Remove(p.bug()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the injected bug from the nodes: %w", err)
	}
	return nil
}

// maxSocketPath is the greatest length of a unix socket's path. Linux allows a few bytes more.
const maxSocketPath = 100

// Socket returns the path of a region node's unix socket. Other nodes have none.
func (p paths) Socket(n devfleet.Node) string {
	if n.Role != devfleet.Region {
		return ""
	}
	if p.sockets == "" {
		return filepath.Join(p.node(n), "socket")
	}
	return filepath.Join(p.sockets, strings.ReplaceAll(n.String(), "/", "."))
}

// shortenSockets makes a short directory for the unix sockets if their place beside
// the databases is too long for one.
func (p *paths) shortenSockets(nodes []devfleet.Node) (err error) {
	for _, n := range nodes {
		if len(p.Socket(n)) <= maxSocketPath {
			continue
		}
		if p.sockets, err = os.MkdirTemp("", "firebreak-dev-"); err != nil {
			return fmt.Errorf("create the directory for Unix sockets: %w", err)
		}
		return nil
	}
	return nil
}

func (p paths) removeTemporary() error {
	var errs []error
	for _, dir := range []string{p.sockets, p.temporary} {
		if dir != "" {
			errs = append(errs, os.RemoveAll(dir))
		}
	}
	return errors.Join(errs...)
}
