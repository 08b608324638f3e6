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

// checkSources opens the sources of the worker daemon, and reads its service files. On a worker, it
// also compares what the sources list with what is published. It runs no check.
func checkSources(ctx context.Context, f *config.Worker) (notes []string, err error) {
	sources, err := workersource.Open(f)
	if err != nil {
		return nil, fmt.Errorf("this file is well-formed, but the worker daemon would not start with it:\n%w", err)
	}
	for _, path := range []string{
		f.Consul.TokenFile, f.Consul.CA, f.Consul.Cert, f.Consul.Key,
		f.Nomad.TokenFile, f.Nomad.CA, f.Nomad.Cert, f.Nomad.Key, f.Files.Dir,
		f.Kubernetes.TokenFile, f.Kubernetes.CA,
	} {
		if path != "" && isMissing(path) {
			notes = append(notes, path+" is not on this host")
		}
	}
	if f.Files.Dir != "" && !isMissing(f.Files.Dir) {
		if err := checkServiceFiles(ctx, f, sources[0]); err != nil { // files come first
			return nil, err
		}
	}
	if isMissing(f.Socket) {
		return notes, nil
	}
	harmful, err := worker.Rehearse(ctx, worker.Config{Socket: f.Socket, Address: f.Address, Sources: sources})
	if err != nil {
		notes = append(notes, fmt.Sprintf("not all published machines were checked: %v", err))
	}
	var errs []error
	for _, p := range harmful {
		errs = append(errs, fmt.Errorf("machine %s of %s: %s", p.Machines[0], p.Source, p.Detail))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("this file is well-formed, but do not restart the worker daemon yet, "+
			"because these machines would lose their app or a route:\n%w", err)
	}
	return notes, nil
}

func checkServiceFiles(ctx context.Context, f *config.Worker, files worker.Source) error {
	machines, err := files.List(ctx)
	errs := []error{err}
	for _, m := range machines {
		errs = append(errs, m.Err)
	}
	machines = slices.DeleteFunc(machines, func(m worker.Machine) bool { return m.Err != nil })
	for _, p := range worker.Validate(files, machines, f.Address) {
		errs = append(errs, fmt.Errorf("%s: machine %s: %s", f.Files.Dir, strings.Join(p.Machines, ", "), p.Detail))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("this file is well-formed, but its service files have problems:\n%w", err)
	}
	return nil
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}
