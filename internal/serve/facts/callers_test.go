package facts

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
)

func wantCallers(t *testing.T, c *Callers, when, want string) {
	t.Helper()
	var names []string
	for _, one := range c.expiring(time.Now()) {
		if names = append(names, one.GetName()); one.GetRenewed() {
			names = append(names, "(renewed)")
		}
	}
	if got := strings.Join(names, " "); got != want {
		t.Errorf("%s: callers %q, want %q", when, got, want)
	}
}

func connect(c *Callers, name string, validity, left time.Duration) (closed func()) {
	end := time.Now().Add(left)
	return c.Connected(identity.ID{Role: identity.Client, Name: name}, &x509.Certificate{NotBefore: end.Add(-validity), NotAfter: end})
}

func TestACallerIsListedFromItsNoticeUntilAnHourAfterItsLastConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Callers
		closed := connect(&c, "prometheus", 90*day, 15*day)
		connect(&c, "daily", day, 9*time.Hour)()
		wantCallers(t, &c, "before the notices", "")
		time.Sleep(day)
		wantCallers(t, &c, "with an open connection", "prometheus")
		closed()
		time.Sleep(time.Hour - time.Second)
		wantCallers(t, &c, "within the hour", "prometheus")
		time.Sleep(time.Second)
		wantCallers(t, &c, "after the hour", "")
	})
}

func TestOnlyTheNewestCertificateOfAnIdentityCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Callers
		connect(&c, "edge", 90*day, day)
		wantCallers(t, &c, "at first", "edge")
		connect(&c, "edge", 90*day, 90*day)()
		wantCallers(t, &c, "after a renewal", "edge (renewed)")
		connect(&c, "edge", 90*day, day)()
		wantCallers(t, &c, "after another call of the old one", "edge (renewed)")
		time.Sleep(time.Hour)
		connect(&c, "edge", 90*day, day-time.Hour)()
		wantCallers(t, &c, "when only the old one still calls", "edge")
	})
}

func TestManyCallersPushOutNoneThatExpires(t *testing.T) {
	var c Callers
	connect(&c, "old", 90*day, day)
	for i := range maxCallers + 100 {
		connect(&c, fmt.Sprint("new", i), 90*day, 80*day)
	}
	wantCallers(t, &c, "among many", "old")
	for i := range 100 {
		connect(&c, fmt.Sprint("older", i), 90*day, time.Hour)
	}
	if listed := len(c.expiring(time.Now())); len(c.all) != maxCallers || listed != maxListed {
		t.Errorf("%d remembered, %d listed", len(c.all), listed)
	}
}

func TestAServerCountsGRPCAndHTTPAndExpiredCertificatesOfItsAuthority(t *testing.T) {
	ca, anyone := newAuthority(t), func(identity.ID) error { return nil }
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var c Callers
	srv := rpc.NewServer(rpc.ServerConfig{Identity: issue(t, ca, identity.Router, "r1", 80*day), Callers: &c, HTTP: http.NotFoundHandler()})
	ctx, cancel := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { _ = rpc.Serve(ctx, srv, lis) })
	get := func(self *identity.Source) error {
		config := self.Client(anyone, "http/1.1")
		config.VerifyConnection = nil // one of the callers has another authority
		transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}
		resp, err := (&http.Client{Transport: transport}).Get("https://" + lis.Addr().String())
		if err == nil {
			_, _ = io.Copy(io.Discard, resp.Body)
			err = resp.Body.Close()
		}
		return err
	}

	if err := get(issue(t, ca, identity.Client, "http", 2*day)); err != nil {
		t.Error(err)
	}
	if get(issue(t, ca, identity.Client, "expired", -day)) == nil || get(issue(t, newAuthority(t), identity.Client, "stranger", -day)) == nil {
		t.Error("an expired certificate was served")
	}
	conn, err := rpc.Dial(lis.Addr().String(), issue(t, ca, identity.Operator, "grpc", day), anyone)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{}, grpc.WaitForReady(true)); err != nil {
		t.Error(err)
	}
	_ = conn.Close()
	cancel()
	serving.Wait() // for all handshakes
	wantCallers(t, &c, "after the calls", "expired grpc http")
	if late := c.expiring(time.Now().Add(2 * callerMemory)); len(late) > 0 {
		t.Errorf("closed connections count as open: %v", late)
	}
}

func TestACallerThatRenewsItselfIsNotListed(t *testing.T) {
	ca, err := identity.NewAuthority("acme", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	issuer, err := ca.NewIssuer(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	id := identity.ID{Fleet: "acme", Role: identity.Client, Name: "e1"}
	order := identity.Order{
		ID: id, Host: strings.Repeat("ab", identity.FingerprintBytes), TTL: time.Minute,
		Key: ca.Certificate().PublicKey.(*ecdsa.PublicKey),
	}
	chain, err := issuer.Issue(order, time.Now().Add(-50*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	var c Callers
	c.Connected(id, &x509.Certificate{NotBefore: time.Now().Add(-day), NotAfter: time.Now()})()
	wantCallers(t, &c, "before it joins", "e1")
	defer c.Connected(id, chain[0])()
	wantCallers(t, &c, "after it has joined", "")
}
