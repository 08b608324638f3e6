// Package operator finds the dev federation and the certificate with which a command
// calls the processes of a fleet.
package operator

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/firebreak-dev/firebreak/internal/host/devfile"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// ErrTogether says that only some of the three files are given.
var ErrTogether = errors.New("--cert, --key and --ca belong together")

// Federation returns the running dev federation in a directory, or nil if there is none.
// An empty dir means the default.
func Federation(dir string) (*devfile.Dev, error) {
	if dir == "" {
		var err error
		if dir, err = devfile.DefaultDir(); err != nil {
			return nil, nil // without a home directory there is no federation
		}
	}
	d, err := devfile.Read(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, exit.With(exit.Usage, fmt.Errorf("dev federation: %w", err))
	}
	return &d, nil
}

// Identity loads the given certificate, or else that of the operator of a dev federation,
// which may be nil.
func Identity(given identity.Files, dev *devfile.Dev) (*identity.Source, error) {
	switch {
	case given.Cert == "" && given.Key == "" && given.CA == "":
		if dev == nil || dev.Operator == nil {
			return nil, exit.With(exit.Usage, errors.New("no certificate to call with: give --cert, --key and --ca"))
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
