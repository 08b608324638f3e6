package issuer_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/issuertest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

// renewAs runs an edge with a home in its file until it has renewed, and returns the certified home.
func renewAs(t *testing.T, h *issuertest.Host, home string) identity.Home {
	t.Helper()
	h.Home = home
	h.Start()
	defer h.Stop()
	before := h.Source.NotAfter()
	time.Sleep(5 * time.Minute)
	if !h.Source.NotAfter().After(before) {
		t.Fatal("it has not renewed")
	}
	return h.Source.Home()
}

func TestNoRenewalChangesTheHomeOfAJoin(t *testing.T) {
	for _, c := range []struct{ token, asked, want string }{{"iad", "ams", "iad"}, {"", "ams", "ams"}, {"", "", ""}} {
		synctest.Test(t, func(t *testing.T) {
			f := issuertest.New(t, 10*time.Minute)
			f.Add("router", "r1")
			h := f.NewHost("e1")
			h.Home = c.asked
			edited := f.Token(&issuerv1.CreateTokenRequest{Role: "edge", Home: c.token})
			edited.Home = "" // the stored token decides, not its text
			must(h.Join(edited))
			if got := renewAs(t, h, "fra"); got != (identity.Home{Certified: true, Region: c.want}) {
				t.Errorf("%+v: got %+v", c, got)
			}
		})
	}
}

func TestARenewalCertifiesAnOpenHomeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := issuertest.New(t, 10*time.Minute)
		f.Add("router", "r1")
		h := f.NewHost("e1")
		h.Addresses.Gossip = ""
		secret := f.Token(&issuerv1.CreateTokenRequest{Role: "edge"}).Secret
		host := must(renewal.OpenHostKey(h.Files))
		key := must(identity.NewKey())
		response := f.Issuer.Join(t.Context(), &issuerv1.JoinRequest{
			Secret: secret[:], Name: h.Name, PublicKey: key.Public, HostKey: host.PublicKey(), Signature: signed.Claim(host.PrivateKey, key.Public),
		})
		if err := renewal.Install(h.Files, key, response); err != nil {
			t.Fatal(err)
		}
		iad := identity.Home{Certified: true, Region: "iad"}
		for _, step := range []struct {
			file string
			want identity.Home
		}{{"", identity.Home{}}, {"iad", iad}, {"ams", iad}, {"", iad}} {
			if got := renewAs(t, h, step.file); got != step.want {
				t.Errorf("with the home %q in its file: got %+v, want %+v", step.file, got, step.want)
			}
		}
	})
}
