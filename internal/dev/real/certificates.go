package real

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// certificateTTL is long, so that a laptop can sleep for months without expired certificates.
const certificateTTL = 365 * 24 * time.Hour

// The identities of this process: the operator who made the fleet, and a proxy at its
// edge.
var (
	operatorID = identity.ID{Fleet: devfleet.FleetName, Role: identity.Operator, Name: "dev"}
	clientID   = identity.ID{Fleet: devfleet.FleetName, Role: identity.Client, Name: "edge"}
)

func (p paths) authority() string { return filepath.Join(p.dir, "ca") }

// openAuthority makes the certificate authority of a new directory, or loads that of a
// former run.
func (p paths) openAuthority() (*identity.Authority, error) {
	a, err := identity.LoadAuthority(p.authority())
	if !errors.Is(err, fs.ErrNotExist) {
		return a, err
	}
	if a, err = identity.NewAuthority(devfleet.FleetName, time.Now()); err != nil {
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
func (p paths) Issue(id identity.ID) (*identity.Source, error) {
	a, err := p.openAuthority()
	if err != nil {
		return nil, err
	}
	id.Fleet = devfleet.FleetName
	return p.issue(a, id)
}

// EdgeTLS is the configuration with which a proxy at the edge dials routers.
func (f *Fleet) EdgeTLS() *tls.Config {
	return f.edge.Client(identity.HasRole(devfleet.FleetName, identity.Router, identity.Node, identity.Gateway))
}

// ProxyTLS is EdgeTLS with a certificate of this name. Routers count all proxies that share a
// certificate as one canary.
func (f *Fleet) ProxyTLS(name string) (*tls.Config, error) {
	id, err := f.Issue(identity.ID{Role: identity.Client, Name: name})
	if err != nil {
		return nil, err
	}
	return id.Client(identity.HasRole(devfleet.FleetName, identity.Router, identity.Node, identity.Gateway)), nil
}
