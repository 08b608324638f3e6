package real

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab"
)

// controlFile is the name of a node's control file, in its directory.
const controlFile = "control.toml"

// paths has the places of a fleet's files.
type paths struct {
	dir       string
	sockets   string // directory of the unix sockets; empty if each is in its node's
	temporary string // directory to remove at the end; empty for none
}

func (p paths) node(n lab.Node) string { return filepath.Join(p.dir, filepath.FromSlash(n.String())) }

// bug returns the file that switches the bug of package poison on, for every region node.
func (p paths) bug() string { return filepath.Join(p.dir, "bug") }

// openLog opens the file to which a node's log is appended.
func (p paths) openLog(n lab.Node) (*os.File, error) {
	if err := os.MkdirAll(p.node(n), 0o700); err != nil {
		return nil, err
	}
	return os.OpenFile(filepath.Join(p.node(n), "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
}

// DB returns the database of a node: the file of a region node, the directory of a
// global node with its file per lane, the directory of a router with its last good map.
func (f *Fleet) DB(n lab.Node) string {
	if n.Role == lab.Region {
		return filepath.Join(f.paths.node(n), "node.db")
	}
	return f.paths.node(n)
}

// maxSocketPath is the greatest length of a unix socket's path. Linux allows a few bytes more.
const maxSocketPath = 100

func (p paths) socketOf(n lab.Node) string {
	if n.Role != lab.Region {
		return ""
	}
	if p.sockets == "" {
		return filepath.Join(p.node(n), "socket")
	}
	return filepath.Join(p.sockets, strings.ReplaceAll(n.String(), "/", "."))
}

// Socket returns the path of a region node's unix socket.
func (f *Fleet) Socket(n lab.Node) string { return f.paths.socketOf(n) }

// shortenSockets makes a short directory for the unix sockets if their place beside
// the databases is too long for one.
func (p *paths) shortenSockets(nodes []lab.Node) (err error) {
	for _, n := range nodes {
		if len(p.socketOf(n)) <= maxSocketPath {
			continue
		}
		if p.sockets, err = os.MkdirTemp("", "firebreak-dev-"); err != nil {
			return fmt.Errorf("directory of the unix sockets: %w", err)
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

// certificateTTL is long, so that a laptop can sleep for months without expired certificates.
const certificateTTL = 365 * 24 * time.Hour

// The identities of this process: the operator who made the fleet, and a proxy at its
// edge.
var (
	operatorID = identity.ID{Fleet: lab.FleetName, Role: identity.Operator, Name: "dev"}
	clientID   = identity.ID{Fleet: lab.FleetName, Role: identity.Client, Name: "edge"}
)

func (p paths) authority() string { return filepath.Join(p.dir, "ca") }

// openAuthority makes the certificate authority of a new directory, or loads that of a
// former run.
func (p paths) openAuthority() (*identity.Authority, error) {
	a, err := identity.LoadAuthority(p.authority())
	if !errors.Is(err, fs.ErrNotExist) {
		return a, err
	}
	if a, err = identity.NewAuthority(lab.FleetName, time.Now()); err != nil {
		return nil, err
	}
	return a, a.Save(p.authority())
}

// identity returns the files of a certificate: beside the node's database, or below
// the authority's.
func (p paths) identity(id identity.ID) identity.Files {
	dir := filepath.Join(p.authority(), id.Role.String())
	switch id.Role {
	case identity.Node, identity.Gateway:
		dir = filepath.Join(p.dir, id.Region, id.Name)
	case identity.Global, identity.Router:
		dir = filepath.Join(p.dir, id.Role.String(), id.Name)
	case identity.Client:
		if id != clientID {
			dir = filepath.Join(dir, id.Name)
		}
	}
	return identity.Files{
		Cert: filepath.Join(dir, "cert.pem"),
		Key:  filepath.Join(dir, "key.pem"),
		CA:   filepath.Join(p.authority(), identity.AuthorityCert),
	}
}

// issue loads a certificate, which it makes if there is none.
func (p paths) issue(a *identity.Authority, id identity.ID) (*identity.Source, error) {
	files := p.identity(id)
	_, err := os.Stat(files.Cert)
	if errors.Is(err, fs.ErrNotExist) {
		err = write(a, id, files)
	}
	if err != nil {
		return nil, fmt.Errorf("certificate of %v: %w", id, err)
	}
	return identity.Load(files)
}

func write(a *identity.Authority, id identity.ID, files identity.Files) error {
	cert, key, err := a.Issue(id, []string{loopback, "::1", "localhost"}, certificateTTL)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(files.Cert), 0o700); err != nil {
		return err
	}
	if err := renameio.WriteFile(files.Key, key, 0o600); err != nil {
		return err
	}
	return renameio.WriteFile(files.Cert, cert, 0o600)
}

// Issue returns a certificate of the fleet's authority, for a client or server that is
// no node of the plan. Its Fleet is set here.
func (f *Fleet) Issue(id identity.ID) (*identity.Source, error) {
	a, err := f.paths.openAuthority()
	if err != nil {
		return nil, err
	}
	id.Fleet = lab.FleetName
	return f.paths.issue(a, id)
}
