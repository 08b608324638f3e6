// Package workersource opens the sources that a configuration of the worker daemon turns on, and finds out
// whether they answer.
//
// To add a source, write a worker.Source in region/worker/source: one function lists machines, and
// one signals changes. Package files there is a short example. Add its configuration to
// Worker and Worker.Sources in internal/serve/config/worker.go, and create the source here. Then add
// it to the end-to-end test in cmd/firebreak/e2e/traffic/sources.
package workersource

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/consul"
	"github.com/firebreak-dev/firebreak/region/worker/source/docker"
	"github.com/firebreak-dev/firebreak/region/worker/source/files"
	"github.com/firebreak-dev/firebreak/region/worker/source/kubernetes"
	"github.com/firebreak-dev/firebreak/region/worker/source/nomad"
)

// askWithin is the time that a daemon gives a source.
const askWithin = 10 * time.Second

// Open returns the sources that are on. It asks none of them.
func Open(f *config.Worker) (sources []worker.Source, _ error) {
	var errs []error
	for _, name := range f.Sources() {
		s, err := open(name, f)
		sources, errs = append(sources, s), append(errs, err) // each error names its source
	}
	return sources, errors.Join(errs...)
}

func open(name string, f *config.Worker) (worker.Source, error) {
	switch name {
	case "files":
		return files.New(files.Config(f.Files))
	case "docker":
		return docker.New(docker.Config(f.Docker))
	case "kubernetes":
		cfg := kubernetes.Config(f.Kubernetes)
		cfg.Server = cmp.Or(cfg.Server, serverOfPod())
		return kubernetes.New(cfg)
	case "consul":
		if f.Address != "" { // an operator's choice outranks the address of Consul's agent
			return consul.NewAtHostAddress(consul.Config(f.Consul))
		}
		return consul.New(consul.Config(f.Consul))
	}
	return nomad.New(nomad.Config(f.Nomad))
}

// serverOfPod returns the API server's address as a pod gets it, which needs no DNS. Elsewhere it is empty.
func serverOfPod() string {
	host := os.Getenv("KUBERNETES_SERVICE_HOST")
	if host == "" {
		return ""
	}
	return "https://" + net.JoinHostPort(host, cmp.Or(os.Getenv("KUBERNETES_SERVICE_PORT"), "443"))
}

// Ask asks each source once. For each that fails, it returns the text of the problem that a daemon
// would have.
func Ask(ctx context.Context, sources []worker.Source) []string {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	problems := make([]string, len(sources))
	var asking sync.WaitGroup
	for i, s := range sources {
		asking.Go(func() {
			if _, err := s.List(ctx); err != nil {
				problems[i] = worker.Problem{Kind: worker.SourceFails, Source: s.Name, Detail: err.Error()}.String()
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(problems, func(text string) bool { return text == "" })
}

// Fails reports whether the text of a problem says that the named source cannot be asked.
func Fails(problem, name string) bool {
	return strings.HasPrefix(problem, worker.Problem{Kind: worker.SourceFails, Source: name}.String())
}
