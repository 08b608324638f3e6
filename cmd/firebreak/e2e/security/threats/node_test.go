//go:build integration

package threats

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	issuerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/issuer/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// silent is a node that ignores its peers.
type silent struct{}

func (silent) Frame(mesh.Peer, mesh.Flow, []byte) {}

func (silent) PeerChanged(mesh.Peer, bool) {}

func (silent) Answer(context.Context, mesh.Peer, []byte) ([]byte, error) {
	return nil, errors.ErrUnsupported
}

func aNodeStaysInItsRegion(f *fleet) {
	keys := f.thief.keys()
	f.refuses(f.iad, keys)
	f.logs(f.iad, `rejected a peer.*fra/node/thief`)

	// The mesh would refuse the other region by itself, so the test dials without it.
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	socket := must(net.ListenPacket("udp", f.thief.IP+":0"))
	defer socket.Close()
	gossip := must(net.ResolveUDPAddr("udp", f.iad.IP+":7400"))
	anyPeer := keys.Client(func(identity.ID) error { return nil }, "firebreak/1")
	conn, err := quicgo.Dial(ctx, socket, gossip, anyPeer, &quicgo.Config{HandshakeIdleTimeout: harness.Patience})
	if err == nil {
		_, err = conn.AcceptStream(ctx)
	}
	f.t.Log("the thief's connection ends:", err)
	f.logs(f.iad, "the certificate is for cluster")

	report := must(globalv1.NewReportServiceClient(f.dial(keys, f.global)).Report(ctx))
	hello := &globalv1.ReportHello{Region: "iad", Reporter: "thief"}
	harness.Check(f.t, report.Send(&globalv1.ReportRequest{Part: &globalv1.ReportRequest_Hello{Hello: hello}}))
	f.wantDenied(report.Recv())
	tokens := issuerv1.NewIssuerServiceClient(f.dial(keys, f.global))
	f.wantDenied(tokens.CreateToken(ctx, &issuerv1.CreateTokenRequest{Role: "region", Region: "iad", TtlMs: 1000}))
}

// render returns what a proxy gets, once that matches a pattern.
func (f *fleet) render(template, pattern string, flags ...string) (out string) {
	f.t.Helper()
	path := f.Operator.Write(f.t, "list.tmpl", template)
	want := regexp.MustCompile(pattern)
	harness.AwaitCommands(f.t, "a proxy gets "+pattern, func() error {
		r := f.try("template --once", append(flags, path+":-")...) // it writes only to standard output
		out = r.Out
		if r.Code != 0 || !want.MatchString(out) {
			return errors.New(r.String())
		}
		return nil
	})
	return out
}

const endpoints = `{{range apps}}{{range endpoints .}}{{if not .Backup}}{{.App}}:{{.Region}}/{{.Machine}} {{end}}{{end}}{{end}}`

func aNodeHidesNoForeignMachine(f *fleet) {
	f.do("machine confirm --socket", f.thief.Socket())
	takeover := strings.Fields("machine takeover m1 --above 100 --app web --address 192.0.2.66 --port http=80/tcp --socket")
	f.thief.Home = f.t.TempDir() // with the operator's context, the command would also write to iad
	f.thief.Run(f.t, append(takeover, f.thief.Socket())...)
	f.publish(f.thief, "m2 --app web --address 192.0.2.67")
	f.render(endpoints, "web:fra/m2.*web:iad/m1|web:iad/m1.*web:fra/m2")
	f.do("machine withdraw m1 --why destroyed --socket", f.thief.Socket())
	f.publish(f.thief, "m3 --app web --address 192.0.2.68")
	f.render(endpoints, "web:fra/m3.*web:iad/m1|web:iad/m1.*web:fra/m3")
}

func aNodeTakesNothingOfAHome(f *fleet) {
	f.publish(f.thief, "same --app web --address 192.0.2.1 --weight 65535")
	f.publish(f.thief, "heavy --app web --address 10.255.0.69 --weight 65535")
	f.publish(f.thief, "rival --app evil --address 10.255.0.70 --route shop.example.com,shop.example.com/pay,unused.example.com")
	f.render(endpoints, "web:fra/heavy")
	got := f.render(endpoints+`{{range routes}}{{.Host}}={{.App}} {{end}}`, "unused.example.com=evil", "--home", "iad")
	for text, want := range map[string]bool{"web:iad/m1": true, "web:fra": false, "shop.example.com=web": true, "shop.example.com=evil": false} {
		if strings.Contains(got, text) != want {
			f.t.Errorf("%s in %s: want %v", text, got, want)
		}
	}
}

func aNodeWritesOnlyItsOwnValidRows(f *fleet) {
	peer := regionv1.NewRegionServiceClient(f.dial(f.thief.keys(), f.peer))
	f.wantDenied(peer.Publish(f.t.Context(), &regionv1.PublishRequest{}))
	f.wantDenied(peer.Exec(f.t.Context(), &regionv1.ExecRequest{}))
	f.wantDenied(peer.Destroy(f.t.Context(), &regionv1.DestroyRequest{Id: "p1"}))

	const directive = "x;\n} INJECTED {"
	for i, flag := range []string{"--app", "--address", "--port", "--route", "--tag", "--image"} { // each is refused, or harmless
		line := fmt.Sprintf("machine publish bad%d --app odd --address 192.0.2.8%[1]d --port http=80/tcp", i)
		f.try(line, flag, directive, "--socket", f.thief.Socket())
	}
	f.publish(f.thief, "last --app odd --address 192.0.2.99")
	for _, proxy := range []string{"nginx", "haproxy"} {
		if got := f.render(f.do("template --example", proxy), "192.0.2.99", "--apps", "odd"); strings.Contains(got, "INJECTED") {
			f.t.Errorf("%s gets:\n%s", proxy, got)
		}
	}
}

// A third node of fra sends, so that two are left to replicate.
func aFloodStopsNoPeer(f *fleet) {
	sender := f.join("sender", "--region fra")
	m := must(gossip.Listen(gossip.Config{
		Identity: sender.keys(), Fleet: "acme", Cluster: "region/fra", Node: "sender", Boot: 1, Bits: 1,
		Generation: must(gossip.ParseGeneration(sender.config().(*config.Region).Generation)),
		Bind:       sender.IP + ":7400", Seeds: []string{f.peer.IP + ":7400"},
	}))
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	running.Go(func() { _ = m.Run(ctx, silent{}) })
	frame := make([]byte, 1000)
	send := func() error { return m.Send("peer", mesh.Flow{Class: mesh.Push}, frame) }
	harness.Await(f.t, "connected", send)
	running.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick {
			for i := 0; i < 5000 && send() == nil; i++ { // until the queue is full
			}
		}
	})
	f.publish(f.thief, "during --app api --address 192.0.2.3")
	f.peer.Observe(f.t, "", "machine", "get", "during", "--socket", f.peer.Socket())
}

func namesNeedAGrant(f *fleet) {
	const name = "sql.example.test"
	shares := f.join("shares", "--role edge --dns-name "+name)
	harness.Check(f.t, must(identity.ReadCerts(shares.files().Cert))[0].VerifyHostname(name))
	if got := f.do("token create --role edge --replace shares --json --node", f.global.address()); !strings.Contains(got, name) {
		f.t.Errorf("a replacement does not get the name: %s", got)
	}
	_, remedy, _ := strings.Cut(identity.GrantAdvice(f.router.keys().ID(), name), "run: firebreak ")
	f.do(remedy)
	harness.Await(f.t, "the router has the name", func() error {
		return must(identity.ReadCerts(f.router.files().Cert))[0].VerifyHostname(name)
	})

	// Nobody dials these addresses: the node has no peer, and only Prometheus calls an edge.
	node := f.join("sql", "--region ams")
	edge := f.join("e1", "--role edge")
	for p, at := range map[*process]*issuerv1.Addresses{node: {Grpc: node.address(), Gossip: name + ":7400"}, edge: {Grpc: name + ":7701"}} {
		keys := p.keys()
		global := issuerv1.NewIssuerServiceClient(f.dial(keys, f.global))
		f.wantDenied(global.GrantNames(f.t.Context(),
			&issuerv1.GrantNamesRequest{Identity: keys.ID().String(), Host: keys.Holder().Host, Add: []string{name}}))
		renewed := must(global.Renew(f.t.Context(), &issuerv1.RenewRequest{PublicKey: must(identity.NewKey()).Public, Addresses: at}))
		leaf := must(identity.ParseCerts("the answer", string(renewed.GetCertificate())))[0]
		if len(leaf.DNSNames) > 0 || identity.CheckHost(leaf.Subject.CommonName) == nil { // libpq falls back on the latter
			f.t.Errorf("the %s got the names %v and %q", p.role, leaf.DNSNames, leaf.Subject.CommonName)
		}
	}
}
