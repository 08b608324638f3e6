// Package kubernetes is the source whose machines are the pods behind the Services that have the label
// firebreak.app. Their health is Kubernetes' own: only a ready pod gets traffic. As with kube-proxy, a
// terminating pod that still serves is the last resort.
//
// Several workers run this source for one cluster, and readers switch between their lists. So a list
// depends only on the cluster's present objects, never on the order of events or on an earlier list.
//
// For each namespace, Watch lists the Services and EndpointSlices, and then follows their changes. Lists
// are consistent reads, and count only when they are complete. A namespace that RBAC forbids keeps its
// machines, unconfirmed, and does not hold up the others. Any other error fails the source.
//
// List returns the view that Watch keeps. Without a Watch, List asks the API server.
//
// This package is not a supported API: any release may change it.
package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
)

// serviceAccount is the directory in which a pod finds its credentials.
const serviceAccount = "/var/run/secrets/kubernetes.io/serviceaccount/"

// Config says what to publish, and how to reach the API server. Renewed files need no restart.
type Config struct {
	Namespaces []string // required
	Server     string   // https://HOST[:PORT][/PATH]; empty means https://kubernetes.default.svc
	TokenFile  string   // file with a bearer token; empty means that of the pod's service account
	CA         string   // PEM file, or directory of them; empty means that of the pod's service account
}

type source struct {
	cfg     Config
	dial    dialFunc             // nil means TCP
	watched atomic.Pointer[view] // nil while watch does not run
}

// New returns the source. It reads no file and opens no connection.
func New(cfg Config) (worker.Source, error) { return newSource(cfg, nil) }

func newSource(cfg Config, dial dialFunc) (worker.Source, error) {
	cfg.Namespaces = slices.Compact(slices.Sorted(slices.Values(cfg.Namespaces)))
	cfg.Server = strings.TrimRight(cmp.Or(cfg.Server, "https://kubernetes.default.svc"), "/")
	cfg.TokenFile = cmp.Or(cfg.TokenFile, serviceAccount+"token")
	cfg.CA = cmp.Or(cfg.CA, serviceAccount+"ca.crt")
	if len(cfg.Namespaces) == 0 || cfg.Namespaces[0] == "" {
		return worker.Source{}, errors.New("kubernetes: namespaces: want the names of one or more namespaces")
	}
	u, err := url.Parse(cfg.Server)
	if err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil || strings.ContainsAny(cfg.Server, "?#") {
		// The text may hold a password, so it is not shown.
		return worker.Source{}, errors.New("kubernetes: server: want https://HOST:PORT; in a pod, remove the key")
	}
	s := &source{cfg: cfg, dial: dial}
	return worker.Source{
		Name: "kubernetes", List: s.list, Watch: s.watch,
		Local: true, Verify: true, Shared: true, Forgets: worker.ForgetsNothing,
	}, nil
}

func (s *source) list(ctx context.Context) ([]worker.Machine, error) {
	if v := s.watched.Load(); v != nil && v.isComplete() {
		return v.machines()
	}
	v := newView(s.cfg.Namespaces, func() {})
	err := s.eachNamespace(ctx, func(ctx context.Context, c *client, name string) error {
		objects, _, err := c.listNamespace(ctx, name)
		if err != nil && agent.Status(err) != http.StatusForbidden {
			return err
		}
		v.replace(name, &namespace{objects: objects, forbidden: err})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return v.machines()
}

func (s *source) watch(ctx context.Context, changed func()) error {
	v := newView(s.cfg.Namespaces, changed)
	s.watched.Store(v)
	defer s.watched.Store(nil)
	err := s.eachNamespace(ctx, func(ctx context.Context, c *client, name string) error {
		return follower{client: c, view: v, namespace: name}.run(ctx)
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// eachNamespace calls f for all namespaces at once, until a call fails. The client is new, so an attempt
// after a failure has the present CA, and may reach another API server.
func (s *source) eachNamespace(ctx context.Context, f func(context.Context, *client, string) error) error {
	c, err := newClient(s.cfg, s.dial)
	if err != nil {
		return err
	}
	defer c.http.CloseIdleConnections()
	group, ctx := errgroup.WithContext(ctx)
	for _, name := range s.cfg.Namespaces {
		group.Go(func() error { return f(ctx, c, name) })
	}
	return group.Wait()
}
