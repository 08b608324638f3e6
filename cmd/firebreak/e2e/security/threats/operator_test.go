//go:build integration

package threats

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/revocation"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// certifyByHand replaces the certificate of a process by one from the CA itself.
func (f *fleet) certifyByHand(p *process) {
	id := p.keys().ID()
	f.do("tls issue --dir", f.authority(), "--role", id.Role.String(), "--region", id.Region, "--name", p.Name,
		"--file", filepath.Base(p.files().Cert), "--out", filepath.Dir(p.files().Cert))
}

func everyProcessRefusesARevokedOperator(f *fleet) {
	bob := f.issue("operator", "bob")
	router := f.join("r2", "--role router")
	f.start(router)
	f.admits(router, bob)
	f.do("token create --role edge --node", f.global.address(), "--cert", bob.Files().Cert, "--key", bob.Files().Key, "--ca", bob.Files().CA)
	f.Operator.Observe(f.t, `"created_by":\s*"bob"`, "token", "list", "--json", "--node", f.stolen.address()) // either node may be asked
	f.prints(`"active_tokens":\s*\[\]`, "revoke operator/bob --json")
	for _, p := range []*process{f.global, f.router, f.iad, router} {
		f.holds(renewal.LearnedFile(p.files()), "operator/bob")
		f.refuses(p, bob)
	}

	got := f.try("tls renew --dir", f.authority(), router.files().Cert, bob.Files().Cert)
	if got.Code != exit.Usage || !renewal.HasJoined(router.keys()) || !strings.Contains(got.Out, "operator/bob") {
		f.t.Errorf("want the joined certificate refused, and the other renewed: %v", got)
	}

	// Without a global node, the router has only what it saved while it had joined.
	for _, p := range []*process{router, f.global, f.stolen} {
		p.stop()
	}
	f.certifyByHand(router)
	f.start(router)
	f.refuses(router, bob)
	f.start(f.global, f.stolen)
	f.AwaitSeen(f.t, f.global.Host, f.stolen.Host)

	processesThatHaveNotJoinedFollow(f, router)
	aGoProxyLeavesARevokedRouter(f, router)
}

func processesThatHaveNotJoinedFollow(f *fleet, router *process) {
	all := []*process{f.join("g3", "--role global"), f.join("n3", "--region nrt"), f.join("e3", "--role edge")}
	for _, p := range all {
		f.certifyByHand(p)
		harness.Check(f.t, os.Remove(renewal.LearnedFile(p.files())))
	}
	f.start(all...)
	eve := f.issue("operator", "eve")
	f.do("revoke operator/eve")
	for _, p := range append(all, router) {
		f.holds(filepath.Join(p.config().Shared().Data, revocation.File), "operator/eve")
		if p.role != "edge" { // it has no gRPC port
			f.refuses(p, eve)
		}
	}
	f.awaitFollowing(append(all, router))
	f.prints(`"unaware":\s*\[\]`, "revoke operator/eve --json")
}

// awaitFollowing waits until the operator's router knows that processes follow revocations.
func (f *fleet) awaitFollowing(all []*process) {
	f.t.Helper()
	files := f.operator.Files()
	settings := client.Settings{Router: []string{f.router.address()}, Cert: files.Cert, Key: files.Key, CA: files.CA}
	c := client.Exactly(settings, harness.Patience)
	harness.AwaitCommands(f.t, "the router knows who follows revocations", func() error {
		roster, err := statussurvey.Roster(f.t.Context(), c)
		if err != nil {
			return err
		}
		for _, p := range all {
			follows := func(e statussurvey.Entry) bool {
				return e.ID.Name == p.Name && e.Answers && e.Certificate.GetFollowsRevocations()
			}
			if !slices.ContainsFunc(roster, follows) {
				return fmt.Errorf("not of %s: %v", p.Name, roster)
			}
		}
		return nil
	})
}

func aGoProxyLeavesARevokedRouter(f *fleet, router *process) {
	files := f.issue("client", "proxy").Files()
	dir := f.t.TempDir()
	proxy := must(catalog.New(catalog.Config{Routers: []string{router.address()}, Cert: files.Cert, Key: files.Key, CA: files.CA, Dir: dir, AllApps: true}))
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	running.Go(func() { _ = proxy.Run(ctx) })
	harness.Await(f.t, "the proxy is connected", proxy.Err)
	f.holds(filepath.Join(dir, revocation.File), "operator/eve")
	f.do("revoke router/r2 --hand-made")
	harness.Await(f.t, "the proxy refuses the router", func() error {
		if err := proxy.Err(); err == nil || !strings.Contains(err.Error(), identity.ErrRevoked.Error()) {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
}
