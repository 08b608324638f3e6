package configcheck

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/ops/setup/workersource"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/region/worker"
)

// checkSources opens the sources of the worker daemon, and reads its service files. It asks no other
// source, and runs no check.
func checkSources(ctx context.Context, f *config.Worker) (notes []string, err error) {
	sources, err := workersource.Open(f)
	if err != nil {
		return nil, fmt.Errorf("this file is well-formed, but the worker daemon would not start with it:\n%w", err)
	}
	var errs []error
	for _, path := range []string{
		f.Consul.TokenFile, f.Consul.CA, f.Consul.Cert, f.Consul.Key,
		f.Nomad.TokenFile, f.Nomad.CA, f.Nomad.Cert, f.Nomad.Key, f.Files.Dir,
		f.Kubernetes.TokenFile, f.Kubernetes.CA,
	} {
		if path != "" && isMissing(path) {
			notes = append(notes, path+" is not on this host")
		}
	}
	if f.Files.Dir == "" || isMissing(f.Files.Dir) {
		return notes, nil
	}
	machines, err := sources[0].List(ctx) // files come first
	errs = append(errs, err)
	for _, m := range machines {
		errs = append(errs, m.Err)
	}
	machines = slices.DeleteFunc(machines, func(m worker.Machine) bool { return m.Err != nil })
	for _, p := range worker.Validate(sources[0], machines, f.Address) {
		errs = append(errs, fmt.Errorf("%s: machine %s: %s", f.Files.Dir, strings.Join(p.Machines, ", "), p.Detail))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("this file is well-formed, but its service files have problems:\n%w", err)
	}
	return notes, nil
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}
