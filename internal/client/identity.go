package client

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// ErrTogether says that only some of the three files are given.
var ErrTogether = errors.New("--cert, --key and --ca must be given together")

// DevFleet returns the running dev fleet in a directory, or nil if there is none.
// An empty dir means the default.
func DevFleet(dir string) (*devfile.Dev, error) {
	if dir == "" {
		var err error
		if dir, err = devfile.DefaultDir(); err != nil {
			return nil, nil // without a home directory there is no fleet
		}
	}
	d, err := devfile.Read(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, exit.Usagef("dev fleet: %w", err)
	}
	return &d, nil
}

// LoadIdentity loads the given certificate, or else that of the operator of a dev fleet,
// which may be nil.
func LoadIdentity(given identity.Files, dev *devfile.Dev) (*identity.Source, error) {
	switch {
	case given.Cert == "" && given.Key == "" && given.CA == "":
		if dev == nil || dev.Operator == nil {
			return nil, exit.Usagef("no client certificate: give --cert, --key and --ca")
		}
		given = identity.Files{Cert: dev.Operator.Cert, Key: dev.Operator.Key, CA: dev.Operator.CA}
	case given.Cert == "" || given.Key == "" || given.CA == "":
		return nil, exit.With(exit.Usage, ErrTogether)
	}
	source, err := identity.Load(given)
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	return source, nil
}

// Identity returns the certificate with which the client calls. It is nil for a client that asks
// only a unix socket.
func (c *Client) Identity() (*identity.Source, error) {
	if c.cfg.Socket != "" && !c.HasRouter() {
		return nil, nil
	}
	return c.identity()
}

func (c *Client) identity() (*identity.Source, error) {
	dev, err := c.devFleet()
	if err != nil {
		return nil, err
	}
	if c.cfg.Cert != "" && c.cfg.CheckCert != nil {
		if err := c.cfg.CheckCert(c.cfg.Cert); err != nil {
			return nil, err
		}
	}
	return LoadIdentity(identity.Files{Cert: c.cfg.Cert, Key: c.cfg.Key, CA: c.cfg.CA}, dev)
}

// Dev returns the running dev fleet. It returns nil if none runs, or if the client has an
// address.
func (c *Client) Dev() *devfile.Dev {
	if c.cfg.hasAddress() {
		return nil
	}
	dev, _ := DevFleet(c.cfg.Dev) // a call that needs the fleet reports the error
	return dev
}

// devFleet returns nil if the client has an address and no directory of a fleet.
func (c *Client) devFleet() (*devfile.Dev, error) {
	if c.cfg.Dev == "" && c.cfg.hasAddress() {
		return nil, nil
	}
	dev, err := DevFleet(c.cfg.Dev)
	if err == nil && dev == nil {
		return nil, noDevFleetError(c.cfg.Dev)
	}
	return dev, err
}

var errNobody = errors.New("no fleet to connect to: run this on the host where you ran 'firebreak init', " +
	"or choose a fleet with flags, FIREBREAK_ variables or 'firebreak context use'. To try a local fleet, start 'firebreak dev'")

var errNoOperator = errors.New("no fleet to connect to: this host has a global node, but you have no context here. " +
	"Run this on the host, and as the user, that ran 'firebreak init'.\n" +
	"If that host is lost, run this here with your saved ca-key.pem as FILE: firebreak init --authority FILE\n" +
	"If the CA's key is lost too, see " + identity.AuthorityRunbook)

// noFleetError says how to choose a fleet. The package lets only root look for the operator's
// certificate, so another user cannot tell whether this is the host of 'firebreak init'.
func noFleetError(stat func(path string) (fs.FileInfo, error)) error {
	if _, err := stat("/etc/firebreak/operator/operator.key"); errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("this user cannot read /etc/firebreak: if you ran 'firebreak init' on this host, use sudo\n%w", errNobody)
	}
	for _, dir := range []string{"/etc/firebreak/tls/global", "/etc/firebreak/tls"} { // the roles may share one directory
		if _, err := stat(dir + "/global.host.key"); err == nil {
			return errNoOperator
		}
	}
	return errNobody
}

// noDevFleetError explains why no dev fleet runs in a directory; empty means the default.
func noDevFleetError(given string) error {
	dir := given
	if dir == "" {
		dir, _ = devfile.DefaultDir() // empty without a home directory
	}
	switch {
	case dir != "" && devfile.InUse(dir):
		return exit.With(exit.Unanswered, fmt.Errorf("the dev fleet in %s is starting: try again in a few seconds", dir))
	case given != "":
		return exit.Usagef("there is no dev fleet in %s: start one with 'firebreak dev'", dir)
	}
	return exit.With(exit.Usage, noFleetError(os.Stat))
}
