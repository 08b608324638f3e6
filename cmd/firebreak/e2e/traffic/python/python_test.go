//go:build integration

package python

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestTheExampleHasUnder80Lines(t *testing.T) {
	text, err := os.ReadFile(repository + "/deploy/examples/python/proxy.py")
	harness.Check(t, err)
	if n := bytes.Count(text, []byte("\n")); n >= 80 {
		t.Errorf("it has %d lines", n)
	}
	for line := range strings.Lines(string(text)) {
		if len(line) > 120+len("\n") {
			t.Errorf("a line has more than 120 columns: %s", line)
		}
	}
}

const lastGood = "edge/catalog.last-good"

// story is the apps of the test. Each step finds them as the step before has left them.
type story struct {
	*world
	guide            guide
	web, webAbroad   []*machine
	shop, shopAbroad []*machine
	cart             *machine
}

// Requests for web, shop and cart flow during all steps. None may fail, or reach the wrong app.
func TestTheExampleServesWhileTheFleetChangesAndFails(t *testing.T) {
	s := &story{world: newWorld(t)}
	s.web = s.iad.deploy("web", 2)
	s.shop = s.iad.deploy("shop", 10)
	s.cart = s.iad.deploy("cart", 1)[0]
	s.followGuide()
	s.webAbroad = s.ams.deploy("web", 2)
	s.shopAbroad = s.ams.deploy("shop", 2)

	stop := judge.Start(s.log.Record, *s.route("web"), *s.route("shop"), *s.route("cart"))
	defer stop()
	s.refuseUnknownApps()
	s.useBackup()
	s.spill()
	s.drain()
	s.move()
	s.deployBadlyAbroad()
	s.awaitCanary()
	s.loseAllRouters()
	s.restartEdge()
	s.restartEdgeWithoutItsFile()
	stop()
	s.checkRequests()
	t.Log(s.log.Results().Count())
}

func (s *story) followGuide() {
	s.guide = s.openGuide()
	s.run(s.shell(s.guide, s.guide.install.Commands))
	s.edge.Launch(s.t, "proxy", s.shell(s.guide, "exec env "+strings.TrimSpace(s.guide.start.Commands)+" cart news mail absent In.Valid"))
	for _, m := range []*machine{s.web[0], s.shop[0], s.cart} {
		s.awaitFirst(m)
	}
	answer := s.run(s.shell(s.guide, s.guide.try.Commands))
	harness.Check(s.t, s.guide.try.Check(answer))
	if !strings.Contains(answer, judge.AppHeader+": web") {
		s.t.Errorf("the guide's request printed:\n%s", answer)
	}
	harness.Await(s.t, "the proxy prints what the guide shows", func() error { return s.guide.start.Check(s.edge.Log("proxy")) })
	s.awaitPrinted("shop: endpoints 10, iad 100%")
}

// awaitPrinted waits for a line of the proxy that the guide shows.
func (s *story) awaitPrinted(line string) {
	s.t.Helper()
	if !strings.Contains(s.guide.text, line) {
		s.t.Errorf("the guide does not show %q", line)
	}
	s.edge.AwaitLog(s.t, "proxy", line+"\n")
}

// The proxy follows absent, which has no machine. It does not follow other.
func (s *story) refuseUnknownApps() {
	s.edge.AwaitLog(s.t, "proxy", "In.Valid: refused: ")
	for _, app := range []fleet.App{"absent", "other"} {
		harness.Await(s.t, "the status for "+string(app)+" is 404", func() error {
			response, err := judge.Request{}.Open(s.t.Context(), s.proxy, app)
			harness.Check(s.t, err)
			defer response.Body.Close()
			if response.StatusCode != http.StatusNotFound {
				return fmt.Errorf("it is %s", response.Status)
			}
			return nil
		})
	}
}

// A machine whose check warns is a backup. It gets requests once the other one has crashed, but not the
// request that caused the crash.
func (s *story) useBackup() {
	first := s.iad.start("mail", "first")
	backup := s.iad.start("mail", "backup")
	backup.row.Health = regionv1.HealthStatus_HEALTH_STATUS_WARNING
	s.iad.publish(first, backup)
	s.edge.AwaitLog(s.t, "proxy", "mail: endpoints 2")
	stop := judge.Start(s.log.Record, *s.route("mail"))
	defer stop()
	s.awaitOnly(first)
	stop()
	if _, _, err := (judge.Request{Path: crash}).Do(s.t.Context(), s.proxy, "mail"); err == nil {
		s.t.Error("the request that crashes its machine has succeeded")
	}
	defer judge.Start(s.log.Record, *s.route("mail"))()
	s.awaitOnly(backup)
}

// One survivor of ten gets a fifth. The machines abroad divide the rest by their weights.
func (s *story) spill() {
	s.shopAbroad[1].row.Metadata = `{"firebreak": {"weight": 3}}`
	s.ams.publish(s.shopAbroad[1])
	s.iad.setHealth(regionv1.HealthStatus_HEALTH_STATUS_FAILING, s.shop[1:]...)
	s.awaitPrinted("shop: endpoints 3, iad 20%, ams 80%")
	s.awaitShares("shop", map[*machine]int{s.shop[0]: 20, s.shopAbroad[0]: 20, s.shopAbroad[1]: 60})
	s.iad.setHealth(regionv1.HealthStatus_HEALTH_STATUS_PASSING, s.shop[1:]...)
	s.awaitOnly(s.shop...)
}

func (s *story) drain() {
	s.Operator.Run(s.t, "region", "drain", "iad")
	s.awaitOnly(s.webAbroad...)
	s.awaitOnly(s.cart) // it runs only in iad
	s.Operator.Run(s.t, "region", "undrain", "iad")
	s.awaitOnly(s.web...)
}

// move moves cart to ams, as docs/guides/migrate.md says.
func (s *story) move() {
	old := s.cart
	moved, err := s.iad.node.Move(s.t.Context(), &regionv1.MoveRequest{Id: old.row.Id, To: "ams/" + s.ams.Name})
	harness.Check(s.t, err)
	s.cart = s.ams.start("cart", old.row.Id)
	s.cart.row.State = regionv1.MachineState_MACHINE_STATE_STARTING
	takeover := &regionv1.PublishRequest{Machines: []*regionv1.Machine{s.cart.row}, TakeOver: true, Above: moved.GetEpoch()}
	_, err = s.ams.node.Publish(s.t.Context(), takeover)
	harness.Check(s.t, err)
	s.cart.row.State = regionv1.MachineState_MACHINE_STATE_STARTED
	s.ams.publish(s.cart)
	s.awaitOnly(s.cart)
	old.broken.Store(true)
	s.iad.withdraw(old)
	s.awaitOnly(s.cart)
}

// The deploy also breaks news, which runs only in ams. That shows that it has reached the proxy.
// Its machines stay for the remaining steps.
func (s *story) deployBadlyAbroad() {
	web := s.ams.start("web", "web-bad")
	web.row.Metadata = `{"firebreak": {"weight": 65535}}`
	web.broken.Store(true)
	news := s.ams.start("news", "news-bad")
	news.broken.Store(true)
	s.ams.publish(web, news)
	s.awaitFirst(news)
	s.awaitOnly(s.web...)
}

// The edge is a canary only through the proxy. It would be late by now, if the proxy answered no check.
func (s *story) awaitCanary() {
	s.Operator.Observe(s.t, `edge-1 +ready .* yes `, "canary", "list")
}

func (s *story) loseAllRouters() {
	s.Operator.KillAll()
	s.replaceWeb("web-without-router")
	s.awaitOnly(s.web...)
	s.awaitOnly(s.cart)
}

// The routers are still down. The proxy calls the edge again, and learns what it has missed.
func (s *story) restartEdge() {
	harness.AwaitText(s.t, s.web[0].row.Id, func() string { return s.edge.Read(lastGood) })
	s.edge.Stop("edge")
	s.edge.AwaitLog(s.t, "proxy", "the stream from the edge ended")
	s.awaitOnly(s.web...)
	s.replaceWeb("web-without-edge")
	s.edge.Start(s.t, "edge")
	s.awaitOnly(s.web...)
	s.awaitOnly(s.cart)
}

// This edge has never heard of web's old machine, so only Pool.replace can remove it. It cannot learn of
// cart either, so the proxy must keep that pool.
func (s *story) restartEdgeWithoutItsFile() {
	s.edge.Stop("edge")
	harness.Check(s.t, os.Remove(s.edge.Path(lastGood)))
	s.replaceWeb("web-without-file")
	s.edge.Start(s.t, "edge")
	s.awaitOnly(s.web...)
	s.awaitOnly(s.cart)
}

// replaceWeb deploys web at home. The old machines still answer.
func (s *story) replaceWeb(id string) {
	old := s.web
	s.web = []*machine{s.iad.start("web", id)}
	s.iad.publish(s.web...)
	s.iad.withdraw(old...)
}
