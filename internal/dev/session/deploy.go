package session

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault"
	"github.com/firebreak-dev/firebreak/internal/dev/load/visitor"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

const (
	deployRequests = 900         // through each proxy
	deployWithin   = time.Minute // until a proxy has the machines of a deploy
)

// injectAndCount carries out a person's command. After a bad deploy or its rollback, it shows what
// the app's users get.
func (s *session) injectAndCount(ctx context.Context, c fault.Command, say func(string)) error {
	rollback := c.Kind == fault.Heal && slices.ContainsFunc(s.world.Truth().Snapshot(), fault.Broken)
	if err := s.inject(ctx, c, say); err != nil {
		return err
	}
	if c.Kind != fault.BadDeploy && !rollback {
		return nil
	}
	say = s.echo(say)
	heal := os.Args[0] + " dev ctl heal"
	if s.Given["data"] {
		heal += " --data " + s.Data
	}
	if slices.ContainsFunc(s.faults.Active(), func(c fault.Command) bool { return c.Kind != fault.BadDeploy }) {
		say("requests are not counted, because another fault is active; first run: " + heal)
		return nil
	}
	if err := s.countRequests(ctx, say); err != nil {
		return fmt.Errorf("count requests: %w", err)
	}
	if !rollback {
		say("send one yourself:")
		for _, line := range s.curlLines(fault.DeployApp, c.Target.Region) {
			say("  " + line)
		}
		say("roll back: " + heal)
	}
	return nil
}

// deployProxy is a proxy through which users request fault.DeployApp.
type deployProxy struct {
	home, address string // as the table shows them
	catalog       visitor.Catalog
	send          judge.Sender
}

// countRequests sends requests through the first edge of each region, and through the session's
// catalog, which has no home. It prints a table.
func (s *session) countRequests(ctx context.Context, say func(string)) error {
	const app = string(fault.DeployApp)
	plain := &http.Client{Transport: &http.Transport{}}
	defer plain.CloseIdleConnections()
	homeless := &http.Client{Transport: s.catalog.Transport()}
	defer homeless.CloseIdleConnections()
	var proxies []deployProxy
	for _, e := range s.firstEdges() {
		send := judge.HTTP(e.Addr(), judge.Request{Host: app, Client: plain})
		proxies = append(proxies, deployProxy{string(e.Region()), e.Addr(), e, send})
	}
	proxies = append(proxies, deployProxy{"none", "Go catalog", s.catalog, judge.HTTP(app, judge.Request{Client: homeless})})

	rows := [][]string{{"proxy", "home", "failed requests", "answered in"}}
	for _, p := range proxies {
		if err := s.awaitDeploy(ctx, p); err != nil {
			return err
		}
		failed, regions := p.request(ctx)
		if err := ctx.Err(); err != nil {
			return err
		}
		rows = append(rows, []string{p.address, p.home, devfleet.OutOf(failed, deployRequests), strings.Join(regions, ", ")})
	}
	var table strings.Builder
	if err := devfleet.WriteTable(&table, rows); err != nil {
		return err
	}
	for line := range strings.Lines(table.String()) {
		say(strings.TrimSpace(line))
	}
	return nil
}

// awaitDeploy waits until a proxy knows the app's machines in all regions. A proxy that had not
// heard of the broken ones would prove nothing.
func (s *session) awaitDeploy(ctx context.Context, p deployProxy) error {
	ctx, cancel := context.WithTimeout(ctx, deployWithin)
	defer cancel()
	for {
		view, _ := p.catalog.Lookup(string(fault.DeployApp))
		var known []devfleet.Machine
		for _, e := range view.Candidates {
			known = append(known, devfleet.MachineOf(e))
		}
		diff := fault.Deployed(s.world.Truth().Snapshot()).Diff(known)
		if diff == "" {
			return nil
		}
		if err := backoff.Wait(ctx, 50*time.Millisecond); err != nil {
			return fmt.Errorf("proxy %s has not received the deploy (%s): %w: 'firebreak status' shows what is wrong", p.address, diff, err)
		}
	}
}

// request sends requests one after the other. It also returns the regions whose machines answered.
func (p deployProxy) request(ctx context.Context) (failed int, regions []string) {
	route := judge.Route{Proxy: p.address, App: fault.DeployApp, Send: p.send}
	answered := map[string]bool{}
	for range deployRequests {
		result := route.Try(ctx)
		if result.Check() != nil {
			failed++
		}
		if result.Machine.Region != "" {
			answered[string(result.Machine.Region)] = true
		}
	}
	return failed, slices.Sorted(maps.Keys(answered))
}
