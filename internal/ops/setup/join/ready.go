package join

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// askSelf calls the process with its own certificate.
func (w WaitConfig) askSelf(ctx context.Context, call client.Call) error {
	if err := ask(ctx, w.files(), installation.OwnGRPC(w.File), call); err != nil {
		return w.silent(ctx, err)
	}
	return nil
}

// silent explains why the process has not answered. One that waits for a file says so at its admin port.
func (w WaitConfig) silent(ctx context.Context, err error) error {
	if ready, why, errAdmin := w.readyz(ctx); errAdmin == nil && !ready {
		return errors.New(why)
	}
	return fmt.Errorf("the process does not answer on this host (%v): for the cause, see %s", err, w.Layout.LogOf(w.Role))
}

func (w WaitConfig) regionCaughtUp(ctx context.Context) ([]string, error) {
	var s *regionv1.StatusResponse
	err := w.askSelf(ctx, client.RegionStatus(&regionv1.StatusRequest{}, &s))
	if err != nil {
		return nil, err
	}
	warnings, err := checkPeers(ctx, w, s.GetMembers(), s.GetFit(), s.GetUnfitBecause())
	if err != nil && s.GetNewcomer() && slices.ContainsFunc(s.GetMembers(), (*regionv1.Member).GetConnected) {
		err = doubt{fmt.Errorf("%w: it publishes its machines, but has not caught up with a node that has the region's data", ErrPeersGone)}
	}
	if slices.Contains(s.GetDraining(), s.GetNode()) { // also after a leave that was called off
		warnings = append(warnings, "the worker is draining: run 'firebreak worker undrain' on this node to stop draining")
	}
	return warnings, err
}

func (w WaitConfig) globalCaughtUp(ctx context.Context) ([]string, error) {
	var s *globalv1.StatusResponse
	err := w.askSelf(ctx, func(ctx context.Context, conn *client.Conn) (err error) {
		s, err = conn.Directory().Status(ctx, &globalv1.StatusRequest{})
		return err
	})
	if err != nil {
		return nil, err
	}
	return checkPeers(ctx, w, s.GetMembers(), s.GetServing(), s.GetNotServingBecause())
}

// peer is a member of a region, or of the global nodes.
type peer interface {
	GetNode() string
	GetState() string
	GetAddress() string
	GetConnected() bool
}

// checkPeers checks that a node has met a peer if it has seeds, and that it has caught up.
func checkPeers[P peer](ctx context.Context, w WaitConfig, peers []P, caughtUp bool, because string) ([]string, error) {
	var met, unmet, lost []string
	for _, p := range peers {
		switch {
		case p.GetNode() == w.File.Shared().Node:
		case p.GetConnected():
			met = append(met, p.GetNode())
		case p.GetState() == alarm.Alive:
			unmet = append(unmet, p.GetNode()+" ("+p.GetAddress()+")")
		case p.GetState() != "suspected" && p.GetState() != "expired":
			lost = append(lost, p.GetNode())
		}
	}
	port := portOf(renewal.AddressesOf(w.File).GetGossip())
	isLast := caughtUp && w.isShortLived() // its seeds have expired
	// A node without seeds in its file may begin alone.
	if len(met) == 0 && !isLast && len(config.GossipOf(w.File).Seeds) > 0 && len(knownTo(w.File).seeds) > 0 {
		return nil, w.whyAlone(ctx)
	}
	if !caughtUp && len(lost) > 0 && w.isShortLived() {
		return nil, doubt{fmt.Errorf("%w: it is ready once these nodes are back, have expired or are evicted: %s",
			ErrPeersGone, alarm.Abbreviate(lost))}
	}
	if !caughtUp {
		return nil, errors.New("it has not caught up with its peers: " + because)
	}
	if len(unmet) > 0 {
		return nil, doubt{fmt.Errorf("this node cannot reach %s, which this node's peers see as alive: "+
			"open UDP port %s between them, both ways", alarm.Abbreviate(unmet), port)}
	}
	return nil, nil
}

// whyAlone tells a blocked UDP port from seeds that do not run, by their gRPC ports.
func (w WaitConfig) whyAlone(ctx context.Context) error {
	own, seeds := renewal.AddressesOf(w.File), knownTo(w.File).seeds
	errs := handshakes(ctx, w.files(), withPortOf(own.GetGrpc(), seeds))
	port := portOf(own.GetGossip())
	if i := slices.Index(errs, nil); i >= 0 {
		return fmt.Errorf("UDP port %s is blocked between this host (%s) and its peer %s, which is running: "+
			"open it both ways", port, own.GetGossip(), seeds[i])
	}
	// Among short-lived hosts, a refusal comes from a node of another region that has got a seed's address.
	if i := slices.IndexFunc(errs, isDenied); i >= 0 && !w.isShortLived() {
		return fmt.Errorf("this node and its peer reject each other's certificates (%v): "+
			"each needs the other's CA in its tls.ca, unless the address has passed to another region", errs[i])
	}
	if w.isShortLived() {
		return doubt{fmt.Errorf("%w: %w at %s. It publishes its machines, and is ready once it meets or has replaced them. "+
			"If they are running, this host needs UDP port %s to them", ErrPeersGone, errSeedsSilent, strings.Join(seeds, ", "), port)}
	}
	return fmt.Errorf("no peer answers at %s: start one, "+
		"or open UDP port %s between the peers and this host (%s), both ways", strings.Join(seeds, ", "), port, own.GetGossip())
}

func (w WaitConfig) routerFollows(ctx context.Context) ([]string, error) {
	var s *routerv1.StatusResponse
	err := w.askSelf(ctx, client.Into(&s, routerStatus))
	if err != nil || s.GetReady() || s.GetDirectoryAgeMs() >= 0 { // a new fleet has no region yet
		return nil, err
	}
	blocked, _ := w.reachesGlobals(ctx)
	return nil, errors.New(strings.Join(append([]string{"it is not connected to a global node yet"}, blocked...), "; "))
}

// edgeFollows checks that an edge is ready, unless the routers are down or know no region.
func (w WaitConfig) edgeFollows(ctx context.Context) ([]string, error) {
	ready, why, err := w.readyz(ctx)
	if err != nil {
		return nil, w.silent(ctx, err)
	}
	if !ready && !installation.InUse(w.File.Shared().Data) { // it waits for a file
		return nil, errors.New(why)
	}
	routers := knownTo(w.File).routers
	statuses, errs := askAll(ctx, w.files(), routers, routerStatus)
	warnings := unreached("router", routers, errs)
	switch {
	case !slices.Contains(errs, nil) && slices.ContainsFunc(errs, func(err error) bool { return !isDown(err) }):
		return nil, errors.New(strings.Join(warnings, "; "))
	case ready:
		return warnings, nil
	case slices.ContainsFunc(statuses, (*routerv1.StatusResponse).GetReady):
		return nil, errors.New(why)
	}
	return append(warnings, "the edge will serve its proxy once a router is running and knows a region"), nil
}

// readyz asks the admin port. A process without one counts as ready once it runs.
func (w WaitConfig) readyz(ctx context.Context) (ready bool, why string, _ error) {
	c := w.File.Shared()
	if c.Admin == "" {
		if !installation.InUse(c.Data) {
			return false, "", errors.New("the process is not running")
		}
		return true, "", nil
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.Admin+"/readyz", nil)
	if err != nil {
		return false, "", err
	}
	web := http.Client{Timeout: answerWithin, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := web.Do(request)
	if err != nil {
		return false, "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, 64<<10))
	return response.StatusCode == http.StatusOK, strings.TrimSpace(string(text)), err
}
