//go:build integration

package dataloss

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

func TestAnExpiredCAIsReplacedAndAllDataStays(t *testing.T) {
	f := newFleet(t)
	f.add("second", "--role", "global")
	f.addRegion("iad", 2)
	f.add("edge", "--role", "edge", "--region", "iad")
	f.settle()
	f.expireAuthority()

	old := f.first.Path("authority")
	f.Operator.Run(t, "tls", "init", "--fleet", "acme", "--dir", "next")
	for _, args := range [][]string{
		{"token", "list"}, {"where", "iad-app"}, {"authority", "add", "next", "--dir", old}, {"authority", "use", "next", "--force"},
		{"tls", "renew", f.first.Path("operator/operator.pem"), "--dir", old},
		{"tls", "issue", "--dir", old, "--role", "operator", "--name", "bob"}, {"init", "--dir", f.first.Dir},
	} {
		f.refusal("the CA expired", args...)
	}
	f.refusal("add --new-authority", "init", "--dir", f.first.Dir, "--authority", "next")
	remedy := f.printed(f.refusal("the CA expired", "status"), "init")
	f.rejoinAsPrinted(f.first.setUp(remedy...).Out)
	f.recover()

	f.first.setUp(remedy...) // a repetition must not make yet another CA
	f.recover()
}

func TestALostCAIsReplacedOnASurvivingGlobalHost(t *testing.T) {
	f := newFleet(t)
	second := f.add("second", "--role", "global")
	node := f.addRegion("iad", 1)[0]
	oldToken := f.Operator.Token(t, "--region", "iad")
	f.settle()
	thief := f.saveAuthority()
	f.loseFirstWithItsContext()

	remedy := f.printed(f.refusal("If the key is lost", "init", "--dir", second.Dir), "init --new-authority")
	f.rejoinAsPrinted(second.setUp(remedy...).Out)
	f.removeFirst(second)

	node.Prepare(t, oldToken) // as a boot script does
	f.Operator.Run(t, "tls", "issue", "--dir", thief, "--role", "operator", "--name", "thief")
	f.shell("cat " + second.Path("authority/ca.pem") + " >> ca.pem")
	f.refusal("refused our certificate", "token", "list", "--node", second.IP+":7501", "--cert", "thief.pem", "--key", "thief.key", "--ca", "ca.pem")
}

func TestATokenOfANewFleetWithTheSameNameMovesAHostOnlyOnRequest(t *testing.T) {
	moveToANewFirstHost(newFleet(t))
}

func TestALostCAIsReplacedOnANewHost(t *testing.T) {
	moveToANewFirstHost(newFleet(t), "--new-authority")
}

func moveToANewFirstHost(f *fleet, initFlags ...string) {
	node := f.addRegion("iad", 1)[0]
	f.settle()
	f.Operator.Run(f.t, "context", "remove", "acme")
	f.newHost("next").Init(f.t, initFlags...)

	join := []string{"join", f.Operator.Token(f.t, "--region", "iad")}
	f.refusal("add --new-authority", node.local(join)...)
	f.first.lose()
	node.setUp(append(join, "--new-authority")...)
	f.awaitRegions("iad") // the new global node has met a region that is older than itself
	f.recover("global finish-rebuild")
}

func TestTheOneFileThatInitNamesRestoresAccessOnASurvivor(t *testing.T) {
	f := newOperator(t)
	f.first = f.newHost("first")
	f.fill["FILE"] = filepath.Join(f.Dir, "saved")
	harness.Check(t, os.Rename(regexp.MustCompile(`\S+ca-key.pem`).FindString(f.first.Init(t).Out), f.fill["FILE"]))
	second := f.add("second", "--role", "global")
	f.addRegion("iad", 1)
	f.settle()
	f.loseFirstWithItsContext()

	second.setUp(f.printed(f.refusal("saved ca-key.pem", "init", "--dir", second.Dir), "init --authority")...)
	f.removeFirst(second)
}

func (f *fleet) loseFirstWithItsContext() {
	f.first.lose()
	f.Operator.Run(f.t, "context", "remove", "acme")
}

// removeFirst follows the alarms about the lost first host. A new router misses that host at once,
// but the surviving global node refuses to evict a peer until it has noticed the loss too.
func (f *fleet) removeFirst(survivor *host) {
	f.t.Helper()
	seesItDown := func(ctx context.Context, conn *client.Conn) error {
		s, err := conn.Directory().Status(ctx, &globalv1.StatusRequest{})
		for _, m := range s.GetMembers() {
			if state := m.GetState(); m.GetNode() == "first" && (state == alarm.Alive || state == "suspected") {
				return errors.New("it is " + state)
			}
		}
		return err
	}
	harness.AwaitCommands(f.t, survivor.Name+" sees first as down", func() error { return survivor.ask("global", "7501", seesItDown) })
	f.recover("leave global/first", "leave router/first", "leave first")
}

// refusal runs a command that must fail with a text, and returns its error.
func (f *fleet) refusal(text string, args ...string) (stderr string) {
	f.t.Helper()
	r := f.Operator.Try(f.t, args...)
	if r.Code == 0 || !strings.Contains(r.Err, text) {
		f.t.Fatalf("%q: want a refusal with %q, got %v", args, text, r)
	}
	return r.Err
}

// rejoinAsPrinted follows the output of init --new-authority, on the hosts that still exist.
func (f *fleet) rejoinAsPrinted(out string) {
	f.t.Helper()
	f.t.Log(out)
	f.Operator.Observe(f.t, "", "token", "list") // the restarted router leads to a global node
	for _, line := range regexp.MustCompile(`(?m)^  for (.*): firebreak .*`).FindAllStringSubmatch(out, -1) {
		join := f.printed(f.Operator.Run(f.t, f.printed(line[0], "token create")...).Out, "join")
		for _, name := range regexp.MustCompile(`[\w-]+`).FindAllString(line[1], -1) {
			if h := f.hosts[name]; h != nil {
				h.setUp(append(join, "--new-authority")...)
			}
		}
	}
}

// expireAuthority gives every copy of the CA's certificate an end in the past, and restarts all
// processes. A CA that really ended soon would race with the fleet's set-up.
func (f *fleet) expireAuthority() {
	a, err := identity.LoadAuthority(f.first.Path("authority"))
	harness.Check(f.t, err)
	ended := *a.Certificate()
	ended.NotAfter = time.Now().Add(-time.Second)
	ended.Raw, err = x509.CreateCertificate(rand.Reader, &ended, &ended, ended.PublicKey, a.Signer())
	harness.Check(f.t, err)
	for _, h := range f.hosts {
		roles := slices.DeleteFunc([]string{"edge", "global", "region", "router"}, func(role string) bool { return !h.Process(role).Running() })
		for _, role := range roles {
			h.Stop(role)
		}
		files, err := filepath.Glob(h.Path("*/*ca.pem"))
		harness.Check(f.t, err)
		for _, file := range files {
			harness.Check(f.t, os.WriteFile(file, identity.EncodeCerts(&ended), 0o600))
		}
		h.Start(f.t, roles...)
	}
}
