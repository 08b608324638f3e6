//go:build integration

package join_test

import (
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/join"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
)

// byHand replaces the issued certificate of the host's region node by a gateway's from the authority,
// and makes its file look hand-made.
func (h *testHost) byHand(first *testHost) identity.Files {
	h.systemctl("stop", config.RoleRegion)
	must(h.t, renewal.Remove(h.layout.Files(config.RoleRegion)))
	a := first.authority()
	cert, key, err := a.Issue(identity.ID{Fleet: "acme", Role: identity.Gateway, Region: "iad", Name: h.name},
		[]string{h.ip}, time.Hour)
	must(h.t, err)
	files, err := a.Install(h.path("tls"), "own", cert, key)
	must(h.t, err)
	h.edit("region.toml", "# Written", "# Mine", "region.pem", "own.pem", "region.key", "own.key", "region-ca.pem",
		"ca.pem", "gateway = true", "")
	h.systemctl("start", config.RoleRegion)
	return files
}

func TestHandMadeNodeKeepsItsFileAndRoleOrGetsItsCertificateBack(t *testing.T) {
	first, h := newFleet(t), newHost(t, "h2")
	made := newToken(t, "--region", "iad", "--uses", "9")
	h.join(made)
	operator(t, "revoke", "iad/h2") // frees the name
	files := h.byHand(first)
	before := h.state()
	_, err := h.leave(join.LeaveConfig{})
	wantError(t, err, "firebreak leave iad/h2")

	wrong := made
	wrong.Secret = token.NewSecret()
	_, err = join.Join(h.enter(), h.config(wrong))
	wantError(t, err, "does not know the token")
	after := h.state()
	delete(after, "tls/own.joining.host.key")
	if diff := cmp.Diff(before, after); diff != "" {
		t.Fatalf("a refused join has changed the host:\n%s", diff)
	}

	must(t, os.Rename(files.Key, h.path("elsewhere")))
	must(t, os.Symlink(h.path("elsewhere"), files.Key))
	_, err = join.Join(h.enter(), h.config(made))
	wantError(t, err, files.Key+" is a symbolic link")
	must(t, os.Rename(h.path("elsewhere"), files.Key))

	first.systemctl("stop", config.RoleRegion)
	wantError(t, h.joinUntil(made, "no peer answers"), "UDP port 7400", "old certificate was restored")
	if h.read("tls/own.pem") != before["tls/own.pem"] || !h.layout.Runs(h.enter(), config.RoleRegion, mustLoad(h)) {
		t.Fatal("after a failed join, the node does not run with its old certificate")
	}
	first.systemctl("start", config.RoleRegion)

	h.join(made)
	source, err := identity.Load(files)
	must(t, err)
	if !renewal.HasJoined(source) || source.ID().Role != identity.Gateway {
		t.Errorf("its certificate is of %+v", source.Holder())
	}
	if h.read("region.toml") != before["region.toml"] || h.read("tls/own.before-join.key") != before["tls/own.key"] {
		t.Error("the file has changed, or the old key is not kept")
	}
}

func mustLoad(h *testHost) config.File {
	f, err := h.layout.Load(config.RoleRegion)
	must(h.t, err)
	return f
}

func TestNewHostMeetsARegionOfHandMadeNodes(t *testing.T) {
	first, h := newFleet(t), newHost(t, "h2")
	operator(t, "revoke", "iad/h1", "--force")
	first.byHand(first)
	awaitStatus(t, "region iad h1")
	h.join(newToken(t, "--region", "iad"))
	if seeds := mustLoad(h).(*config.Region).Gossip.Seeds; !cmp.Equal(seeds, []string{first.ip + ":7400"}) {
		t.Errorf("seeds: %v", seeds)
	}
}

func TestNewHostStartsARegionAgainOnlyIfItsGatewaysAreRevoked(t *testing.T) {
	first, h := newFleet(t), newHost(t, "h2")
	first.name = "own" // a node that the issuer has never seen
	operator(t, "revoke", "iad/h1", "--force")
	first.systemctl("stop", config.RoleRegion)
	must(t, os.RemoveAll(first.path("region")))
	first.edit("region.toml", `node = "h1"`, `node = "own"`, `seeds = ["`+first.ip+`:7400"]`, "seeds = []",
		":7401", ":7411")
	first.byHand(first)
	observe(t, ":7411", "region", "list", "--json") // its new gateway
	first.systemctl("stop", config.RoleRegion)
	made := newToken(t, "--region", "iad", "--uses", "2")
	for _, h := range []*testHost{h, newHost(t, "h3")} { // the second must not take the first for the region
		_, err := join.Join(h.enter(), h.config(made))
		wantError(t, err, "second cluster", first.ip+":7411", "firebreak revoke iad/NAME --force")
	}
	operator(t, "revoke", "iad/own", "--force")
	operator(t, "revoke", "iad/h3")
	h.join(made)
}
