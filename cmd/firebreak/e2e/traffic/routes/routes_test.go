//go:build integration

package routes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// kinds are listed here, so that the tests fail if package realproxy lacks one.
var kinds = []realproxy.Kind{realproxy.Caddy, realproxy.Envoy, realproxy.HAProxy, realproxy.Nginx, realproxy.Traefik}

func TestProxiesServeRoutesAlike(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true}) // no proxy waits for another
	dead, err := loopback.Free()
	harness.Check(t, err)
	w.publish(t, home,
		startMachine(t, "h2c", "h2c", inBothDomains("h2c.@")...),
		startMachine(t, "tls", "https", inBothDomains("tls.@")...),
		machineAt(t, startGRPCServer(t), "grpc", "grpc", "grpc."+secure),
		startMachine(t, "half", "", "half."+plain),
		asAdmin(startMachine(t, "half", "", "ready."+plain+"=admin")),
		machineAt(t, dead, "half", "", "half."+plain),
		startMachine(t, "blog", "", "cert."+plain, "login."+plain, "broken."+plain),
		asAdmin(startMachine(t, "blog", "")),
	)
	w.publishTable(t)
	w.awaitCatalog(t)
	t.Run("TheTemplateCommandRendersRoutes", w.testTemplateCommand)
	for _, kind := range proxies {
		t.Run(string(kind), func(t *testing.T) {
			f := w.startFront(t, kind)
			f.https.await(t, request{host: "far." + secure}, "far")
			t.Parallel() // an edge that started later would wait for the settings of the others
			t.Run("URLsLeadWhereTheTableSays", f.testTable)
			t.Run("PrivateListenerServesAllApps", f.testPrivate)
			t.Run("NoHeaderReachesAnUnroutedApp", f.testHeaders)
			t.Run("MachinesGetTheRequestAsSent", f.testForwarding)
			t.Run("MachinesSpeakH2COrTLS", f.testProtocols)
			t.Run("GRPCWorks", f.testGRPC)
			t.Run("WebSocketsWork", f.testWebSocket)
			t.Run("RedirectLeadsToHTTPS", f.testRedirect)
			t.Run("RetryPassesADeadMachine", f.testRetry)
			t.Run("CertificatesRenewBesideABadFile", f.testCertificates)
			t.Run("SettingsConcernOnlyTheirRoute", f.testSettings)
			t.Run("StagingDoesNotAnswerProduction", f.testStaging)
			t.Run("VacantRouteAnswers503", f.testVacant)
			switch kind {
			case realproxy.Envoy:
				f.testEnvoy(t)
				t.Run("SettingsWithoutAnExtensionCloseTheirRoute", f.testMissingExtension) // by xDS
			case realproxy.Nginx: // one edge is enough
				t.Run("ExplainAgreesWithTheTable", f.testExplain)
				t.Run("SettingsWithoutAnExtensionCloseTheirRoute", f.testMissingExtension)
				t.Run("AMissingChainAndANearExpiryGiveWarnings", f.testMissingChain)
			}
		})
	}
}

// asAdmin renames a machine's service to admin. No private listener serves that, so such a machine
// changes only the proxies that have its routes.
func asAdmin(m *regionv1.Machine) *regionv1.Machine {
	m.Services[0].Name = "admin"
	return m
}

func (f *front) testPrivate(t *testing.T) {
	for _, app := range []string{"db", "api", "far", "h2c", "tls"} {
		f.private.await(t, request{host: app + ".firebreak.internal"}, app)
	}
	f.private.await(t, request{host: "DB.firebreak.internal.:80"}, "db")
	f.http.await(t, request{host: "db.firebreak.internal"}, "404")
}

func (f *front) testHeaders(t *testing.T) {
	const db = "db.firebreak.internal"
	f.private.await(t, request{host: db}, "db")
	privateIP, _, _ := net.SplitHostPort(f.private.address)
	for domain, l := range map[string]listener{plain: f.http, secure: f.https} {
		shop := "shop." + domain
		requests := []request{
			{host: db}, {host: db + ".:80"}, {host: f.private.address}, {host: shop + "@" + db}, {host: shop + "," + db},
			{host: shop, target: "http://" + db + "/"}, {host: db, target: "http://" + shop + "/"},
			{host: shop, target: "//" + db + "/"}, {host: shop, target: "/../db"},
			{host: shop, headers: []string{"Host: " + db}}, {method: "CONNECT", host: db, target: db + ":80"},
		}
		for _, value := range []string{"db", db, "private"} {
			headers := []string{"X-Forwarded-For: " + privateIP, "Forwarded: host=" + value}
			for _, name := range []string{"Forwarded-Host", "App", "Cluster", "Firebreak-Host", "Firebreak-Pool", "Firebreak-Path"} {
				headers = append(headers, "X-"+name+": "+value)
			}
			requests = append(requests, request{host: db, headers: headers})
			l.await(t, request{host: shop, headers: headers}, "web")
		}
		for _, l.serverName = range []string{shop, db} {
			for _, r := range requests {
				if l.send(r).outcome == "db" {
					t.Errorf("%+v reaches db at %+v", r, l)
				}
			}
		}
	}
}

func (f *front) testForwarding(t *testing.T) {
	for scheme, l := range map[string]listener{"http": f.http, "https": f.https} {
		r := request{
			host: "shop." + plain + ":8443", target: "/api/a%2Fb%20c/?next=//x/../%2F",
			headers: []string{"X-Forwarded-For: 192.0.2.1", "X-Forwarded-Proto: forged"},
		}
		if l.tls {
			r.host = "shop." + secure + ":8443"
		}
		a := l.await(t, r, "api")
		harness.Check(t, errors.Join(
			oneOf("host", a.Get("Got-Host"), r.host), oneOf("target", a.Get("Got-Target"), r.target),
			oneOf("X-Forwarded-For", strings.Join(a.Values("Got-For"), ","), "127.0.0.1"),
			oneOf("X-Forwarded-Proto", strings.Join(a.Values("Got-Proto"), ","), scheme),
		))
	}
}

func (f *front) testProtocols(t *testing.T) {
	for _, app := range []string{"h2c", "tls"} {
		f.http.await(t, request{host: app + "." + plain}, app)
		f.https.await(t, request{host: app + "." + secure}, app)
	}
}

func (f *front) testGRPC(t *testing.T) {
	secured := credentials.NewTLS(&tls.Config{ServerName: "grpc." + secure, InsecureSkipVerify: true})
	conn, err := grpc.NewClient("passthrough:///"+f.https.address, grpc.WithTransportCredentials(secured), grpc.WithNoProxy())
	harness.Check(t, err)
	defer conn.Close()
	client := grpc_health_v1.NewHealthClient(conn)
	harness.Await(t, "a call and a stream", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
		defer cancel()
		if _, err := client.Check(ctx, &grpc_health_v1.HealthCheckRequest{}); err != nil {
			return err
		}
		stream, err := client.Watch(ctx, &grpc_health_v1.HealthCheckRequest{})
		if err == nil {
			_, err = stream.Recv()
		}
		return err
	})
}

func (f *front) testWebSocket(t *testing.T) {
	for host, l := range map[string]listener{"shop." + plain: f.http, "shop." + secure: f.https, "tls." + secure: f.https} {
		harness.Await(t, "an echo from "+host, func() error {
			conn, err := l.dial(host)
			if err != nil {
				return err
			}
			defer conn.Close()
			if err := upgrade(conn, host); err != nil {
				return err
			}
			return echo(conn)
		})
	}
}

func upgrade(conn net.Conn, host string) error {
	r := request{host: host, headers: []string{
		"Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: " + socketKey,
	}}
	return oneOf("upgrade", r.sendOn(conn).outcome, "101")
}

func echo(conn net.Conn) error {
	if _, err := io.WriteString(conn, "ping"); err != nil {
		return err
	}
	got, err := io.ReadAll(io.LimitReader(conn, 4))
	return errors.Join(err, oneOf("echo", string(got), "ping"))
}

// redirect returns the status with which a GET is sent to HTTPS.
func (f *front) redirect() string {
	if f.kind == realproxy.Traefik {
		return "301" // it uses 308 only for other methods
	}
	return "308"
}

func (f *front) testRedirect(t *testing.T) {
	const target = "/api/a%2Fb?x=1"
	_, port, _ := net.SplitHostPort(f.https.address)
	for _, host := range []string{"shop." + secure, "a.w." + secure} {
		a := f.http.await(t, request{host: host + f.Routes.HTTP, target: target}, f.redirect())
		harness.Check(t, oneOf("location", a.Get("Location"), "https://"+host+target, "https://"+host+":"+port+target))
	}
	if f.kind == realproxy.Traefik {
		return // it serves such a host only by HTTPS
	}
	// A balancer in front has ended TLS, so a redirect would loop.
	f.http.await(t, request{host: "shop." + secure, headers: []string{"X-Forwarded-Proto: https"}}, "web")
}

func (f *front) testRetry(t *testing.T) {
	f.http.await(t, request{host: "ready." + plain}, "half") // in another pool, so that the dead machine stays untried
	for range 5 {
		harness.Check(t, f.http.check(request{method: "POST", host: "half." + plain, headers: []string{"Content-Length: 0"}}, "half"))
	}
	for range 5 {
		harness.Check(t, f.http.check(request{host: "half." + plain}, "half"))
	}
}

func (f *front) testCertificates(t *testing.T) {
	dir := f.Routes.Certificates
	r := request{host: "cert." + plain}
	f.http.await(t, r, "blog")
	writeCertificate(t, dir, "bad", "bad", "bad."+plain)
	writeFile(t, dir, "bad.key", "half a key")
	writeFile(t, dir, "worse.crt", "-----BEGIN CERTIFICATE-----\nMIIB")
	writeSelfSigned(t, dir, "staple", &x509.Certificate{DNSNames: []string{"staple." + plain}, ExtraExtensions: []pkix.Extension{mustStaple}})
	for _, name := range []string{"first", "renewed"} {
		writeCertificate(t, dir, "cert", name, r.host)
		harness.Await(t, "the "+name+" certificate", func() error {
			a := f.https.send(r)
			return errors.Join(oneOf("outcome", a.outcome, "blog"), oneOf("certificate", a.certificate, name))
		})
	}
	f.http.await(t, r, f.redirect())
	harness.Check(t, oneOf("certificate", f.https.await(t, request{host: "shop." + secure}, "web").certificate, "all"))
}

func (f *front) testSettings(t *testing.T) {
	dir := f.Routes.Settings
	samples := f.kind.Settings()
	broken := request{host: "broken." + plain}
	writeFile(t, dir, broken.host+"."+samples.Ext, samples.Broken)
	for _, pattern := range []string{"login." + plain, "shop." + secure + "+api", "_.w." + plain} {
		writeFile(t, dir, pattern+"."+samples.Ext, samples.Header)
	}
	check := func(l listener, r request, app, header string) error {
		a := l.send(r)
		return errors.Join(oneOf(r.host+r.target, a.outcome, app), oneOf("X-Setting of "+r.host+r.target, a.Get("X-Setting"), header))
	}
	harness.Await(t, "the settings apply", func() error {
		return errors.Join(
			check(f.http, broken, "503", ""),
			check(f.http, request{host: "login." + plain}, "blog", "yes"),
			check(f.http, request{host: "a.w." + plain}, "wild", "yes"),
			check(f.http, request{host: "shop." + plain, target: "/api"}, "api", ""),
			check(f.https, request{host: "shop." + secure}, "web", ""),
			check(f.https, request{host: "SHOP." + secure + ".", target: "/api/x"}, "api", "yes"),
			check(f.https, request{host: "shop." + secure, target: "/api/v2"}, "v2", "yes"), // no label escapes a login
		)
	})
	// Some apps read each of these as a path below /api.
	for _, target := range []string{"/api/../x", "/api/%2e%2E/x", "/api/%7B/../../x%7D", "/x/..;/api", "/x/..%5Capi", "/x%5c..%5Capi"} {
		harness.Await(t, target+" does not avoid the settings", func() error {
			a := f.https.send(request{host: "shop." + secure, target: target})
			if got := a.Get("Got-Target"); got == "/x" || got == "/x%7D" { // the proxy has resolved the dots
				return nil
			}
			return oneOf("outcome", a.outcome, "400", "404")
		})
	}
	harness.Check(t, os.Remove(filepath.Join(dir, broken.host+"."+samples.Ext)))
	f.http.await(t, broken, "blog")
}

// The app keeps a machine without the label, and the host keeps a route to another app.
func (f *front) testVacant(t *testing.T) {
	host := "shop." + f.domain
	r := request{host: host, target: "/blog"}
	blog := asAdmin(startMachine(t, "blog", "", host+"/blog=admin"))
	f.world.publish(t, home, blog, asAdmin(startMachine(t, "web", "", host+"=admin")))
	f.http.await(t, r, "blog")
	_, err := f.world.node(home).Withdraw(t.Context(), &regionv1.WithdrawRequest{Ids: []string{blog.Id}})
	harness.Check(t, err)
	f.http.await(t, r, "503")

	f.StopEdge()
	writeFile(t, f.Routes.Certificates, "all.key", "half a key") // the restart must not turn TLS off
	f.http.await(t, r, "503")
	f.world.publish(t, home, asAdmin(startMachine(t, "api", "", host+"/new=admin")))
	harness.Check(t, f.StartEdge(t.Context()))
	f.http.await(t, request{host: host, target: "/new"}, "api")
	f.http.await(t, r, "503")
	f.http.await(t, request{host: "shop." + secure}, f.redirect())
	harness.Check(t, oneOf("certificate", f.https.await(t, request{host: "shop." + secure}, "web").certificate, "all"))
}
