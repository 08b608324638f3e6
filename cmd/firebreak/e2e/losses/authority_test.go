//go:build integration

package losses

import (
	"crypto/rand"
	"crypto/x509"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// removeFirst has the commands that status may print for the lost first host.
var removeFirst = []string{"leave global/first", "leave router/first", "worker evict first", "router forget first"}

func TestAnExpiredCAIsReplacedAndAllDataStays(t *testing.T) {
	f := newFleet(t)
	f.add("second", "--role", "global")
	f.addRegion("iad", 2)
	f.add("edge", "--role", "edge", "--region", "iad")
	f.settle()
	f.expireAuthority()

	old := f.first.path("authority")
	f.must("tls", "init", "--fleet", "acme", "--dir", "next")
	for _, args := range [][]string{
		{"token", "list"}, {"where", "iad-app"}, {"authority", "add", "next", "--dir", old}, {"authority", "use", "next", "--force"},
		{"tls", "renew", f.first.path("operator/operator.pem"), "--dir", old},
		{"tls", "issue", "--dir", old, "--role", "operator", "--name", "bob"}, {"init", "--dir", f.first.dir},
	} {
		f.refusal("the CA expired", args...)
	}
	f.refusal("add --new-authority", "init", "--dir", f.first.dir, "--authority", "next")
	remedy := f.printed(f.refusal("the CA expired", "status"), "init")
	f.rejoinAsPrinted(f.first.join(remedy...).Out)
	f.recover()

	f.first.join(remedy...) // a repetition must not make yet another CA
	f.recover()
}

func TestALostCAIsReplacedOnASurvivingGlobalHost(t *testing.T) {
	f := newFleet(t)
	second := f.add("second", "--role", "global")
	node := f.addRegion("iad", 1)[0]
	oldToken := f.token("--region", "iad")
	f.settle()
	thief := f.saveAuthority()
	f.loseFirstWithItsContext()

	remedy := f.printed(f.refusal("If the key is lost", "init", "--dir", second.dir), "init --new-authority")
	f.rejoinAsPrinted(second.join(remedy...).Out)
	f.recover(removeFirst...)

	f.must(node.local(oldToken)...) // as a boot script does
	f.must("tls", "issue", "--dir", thief, "--role", "operator", "--name", "thief")
	f.shell("cat " + second.path("authority/ca.pem") + " >> ca.pem")
	f.refusal("refused our certificate", "token", "list", "--node", second.ip+":7501", "--cert", "thief.pem", "--key", "thief.key", "--ca", "ca.pem")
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
	f.must("context", "remove", "acme")
	f.newHost("next").init(initFlags...)

	join := f.token("--region", "iad")
	f.refusal("add --new-authority", node.local(join)...)
	f.first.lose()
	node.join(append(join, "--new-authority")...)
	f.awaitRegions("iad") // the new global node has met a region that is older than itself
	f.recover("global finish-rebuild")
}

func TestTheOneFileThatInitNamesRestoresAccessOnASurvivor(t *testing.T) {
	f := newOperator(t)
	f.first = f.newHost("first")
	f.fill["FILE"] = filepath.Join(f.dir, "saved")
	f.check(os.Rename(regexp.MustCompile(`\S+ca-key.pem`).FindString(f.first.init().Out), f.fill["FILE"]))
	second := f.add("second", "--role", "global")
	f.addRegion("iad", 1)
	f.settle()
	f.loseFirstWithItsContext()

	second.join(f.printed(f.refusal("saved ca-key.pem", "init", "--dir", second.dir), "init --authority")...)
	f.recover(removeFirst...)
}

func (f *fleet) loseFirstWithItsContext() {
	f.first.lose()
	f.must("context", "remove", "acme")
}

// refusal waits until a command fails with a text, and returns its error. It must never succeed.
func (f *fleet) refusal(text string, args ...string) (stderr string) {
	f.t.Helper()
	poll.Until(f.t, args[0]+" says "+text, func() error {
		r := f.run(args...)
		if r.Code == 0 {
			f.t.Fatalf("%q succeeds: %v", args, r)
		}
		stderr = r.Err
		if !strings.Contains(stderr, text) {
			return errors.New(r.String())
		}
		return nil
	})
	return stderr
}

// rejoinAsPrinted follows the output of init --new-authority, on the hosts that still exist.
func (f *fleet) rejoinAsPrinted(out string) {
	f.t.Helper()
	f.t.Log(out)
	for _, line := range regexp.MustCompile(`(?m)^  for (.*): firebreak .*`).FindAllStringSubmatch(out, -1) {
		join := f.printed(f.must(f.printed(line[0], "token create")...).Out, "join")
		for _, name := range regexp.MustCompile(`[\w-]+`).FindAllString(line[1], -1) {
			if h := f.hosts[name]; h != nil {
				h.join(append(join, "--new-authority")...)
			}
		}
	}
}

// expireAuthority gives every copy of the CA's certificate an end in the past, and restarts all
// processes. A CA that really ended soon would race with the fleet's set-up.
func (f *fleet) expireAuthority() {
	a, err := identity.LoadAuthority(f.first.path("authority"))
	f.check(err)
	ended := *a.Certificate()
	ended.NotAfter = time.Now().Add(-time.Second)
	ended.Raw, err = x509.CreateCertificate(rand.Reader, &ended, &ended, ended.PublicKey, a.Signer())
	f.check(err)
	for _, h := range f.hosts {
		roles := slices.Sorted(maps.Keys(h.running))
		for _, role := range roles {
			h.stop(role)
		}
		files, err := filepath.Glob(h.path("*/*ca.pem"))
		f.check(err)
		for _, file := range files {
			f.check(os.WriteFile(file, identity.EncodeCerts(&ended), 0o600))
		}
		for _, role := range roles {
			h.start(role)
		}
	}
}
