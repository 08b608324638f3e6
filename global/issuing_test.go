package global_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
	"github.com/firebreak-dev/firebreak/internal/serve/join/signed"
	"github.com/firebreak-dev/firebreak/internal/serve/join/token"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
)

func TestANewGlobalNodeIssuesWithAllThatItsPeerKnew(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	f := fleettest.New(t)
	operator := f.Source(identity.ID{Role: identity.Operator, Name: "me"})
	serving := func(address string) issuerv1.IssuerServiceClient {
		conn, err := rpc.Dial(address, operator, identity.HasRole(fleettest.Name, identity.Global))
		check(err)
		t.Cleanup(func() { conn.Close() })
		client := issuerv1.NewIssuerServiceClient(conn)
		fleettest.Eventually(t, address+" serves", func() bool {
			_, err := client.GetAuthority(t.Context(), &issuerv1.GetAuthorityRequest{}, grpc.WaitForReady(true))
			return err == nil
		})
		return client
	}
	join := func(with token.Token, name string) error {
		dir := t.TempDir()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := renewal.Join(ctx, renewal.Request{
			Token: with, Name: name, Addresses: &issuerv1.Addresses{Grpc: "127.0.0.1:1", Gossip: "127.0.0.1:1"},
			Files: identity.Files{Cert: filepath.Join(dir, "x.pem"), Key: filepath.Join(dir, "x.key"),
				CA: filepath.Join(dir, "ca.pem")},
		})
		return err
	}

	g1, stop := f.Global("g1")
	first := serving(g1.GRPC)
	key, err := f.CA.NewIssuer(time.Now())
	check(err)
	pem, err := key.Encode()
	check(err)
	trust, err := signed.Trust{Number: 1, Authorities: operator.Authorities()}.Sign(f.CA.Authority)
	check(err)
	_, err = first.SetAuthority(t.Context(), &issuerv1.SetAuthorityRequest{Trust: trust, Issuer: pem, TtlMs: 3_600_000})
	check(err)
	made, err := first.CreateToken(t.Context(),
		&issuerv1.CreateTokenRequest{Role: "region", Region: "iad", TtlMs: 3_600_000, MaxUses: 2})
	check(err)
	twice, err := token.Parse(made.GetText())
	check(err)
	check(join(twice, "a"))

	g2, _ := f.Global("g2", g1.Gossip)
	serving(g2.GRPC)
	stop()
	twice.Globals = append(twice.Globals, g2.GRPC)
	for _, step := range []struct {
		name string
		want issuerv1.Refusal
	}{{"a", issuerv1.Refusal_REFUSAL_NAME_IN_USE}, {"b", issuerv1.Refusal_REFUSAL_UNSPECIFIED},
		{"c", issuerv1.Refusal_REFUSAL_TOKEN_USED}} {
		err := join(twice, step.name)
		if refused, ok := errors.AsType[*renewal.RefusedError](err); ok != (err != nil) || ok != (step.want != 0) ||
			ok && refused.Refusal != step.want {
			t.Errorf("%s: %v, want %v", step.name, err, step.want)
		}
	}

	if info, err := os.Stat(filepath.Join(g2.DB, "_issuer")); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the directory of the issuing key: %v, %v", info, err)
	}
}
