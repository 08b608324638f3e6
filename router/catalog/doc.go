// Package catalog tells a Go proxy where the machines of its apps are. It keeps them in memory and on
// disk, so the proxy keeps routing while the rest of the fleet is down.
//
// # A complete proxy
//
// This program sends each request for web.example.com to the port "http" of a machine of the app web. If it
// cannot reach that machine, it tries the next one.
//
//	package main
//
//	import (
//		"context"
//		"log"
//		"log/slog"
//		"net"
//		"net/http"
//		"net/http/httputil"
//		"os"
//		"os/signal"
//		"syscall"
//
//		"github.com/firebreak-dev/firebreak/router/catalog"
//	)
//
//	func main() {
//		listen, dir := os.Args[1], os.Args[2]
//		listener, err := net.Listen("tcp", listen)
//		if err != nil {
//			log.Fatal(err)
//		}
//		machines, err := catalog.New(catalog.Config{
//			JoinDir: dir,
//			Home:    "iad",
//			Dir:     dir,
//			Alive: func(context.Context) error {
//				_, err := http.Head("http://" + listen) // any status will do
//				return err
//			},
//			Logger: slog.Default(),
//		})
//		if err != nil {
//			log.Fatal(err)
//		}
//		machines.Watch("web")
//		proxy := &httputil.ReverseProxy{
//			Rewrite: func(r *httputil.ProxyRequest) {
//				r.SetXForwarded()
//				r.Out.URL.Scheme = "http" // or a client could choose
//			},
//			Transport:    machines.Transport(),
//			ErrorHandler: catalog.Refuse,
//		}
//		go func() { log.Fatal(http.Serve(listener, proxy)) }()
//		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
//		defer stop()
//		if err := machines.Run(ctx); err != nil { // an exit before Run returns counts as a crash
//			log.Fatal(err)
//		}
//	}
//
// Join it to the fleet once, with a token from `firebreak token create --role edge --region iad`. Then run it
// beside the process that renews its certificate, as the same user:
//
//	echo TOKEN | firebreak join - --certificate-only --dir /var/lib/proxy --name proxy-1
//	firebreak run --role edge -c /var/lib/proxy/edge.toml &
//	go run . 127.0.0.1:8080 /var/lib/proxy
//
// # The five fields that most proxies need
//
//	JoinDir  the --dir of `firebreak join`, which has the certificate and the routers' addresses
//	Home     the proxy's region; traffic stays there while half of an app's machines there are healthy
//	Dir      where the catalog saves its machines, and notes the rows that have killed the proxy
//	Alive    the proxy's own health check; with it, a row that kills this proxy stays in its region
//	Logger   gets the reason when no router answers
//
// [Config] describes these and the other fields. docs/guides/route.md shows a larger proxy.
//
// # Choose machines yourself
//
// [Client.Transport] chooses a machine for each request. A proxy with its own balancer calls
// [Client.Lookup] instead:
//
//	machines.Watch("web")
//	view, known := machines.Lookup("web")
//
// An app must be watched before it can be looked up. Its regions answer one after the other, and
// [Client.Wait] returns once all have. If no router answers, [Client.Err] returns the reason. [Client.Get]
// watches, waits and looks up in one call, for names that users choose. Config.AllApps watches the whole fleet.
//
// Try the endpoints that have your service in their order, and share the load among equally good ones by
// Weight. With Config.Home, the endpoints are the home's machines while at least half of them are healthy.
// Otherwise further regions are added, and Weight includes each region's share. Share the load among the
// endpoints that are not marked Backup.
//
// Machines whose health checks fail are among the endpoints only while one of their services has no healthy
// machine that is sure to answer. Machines may share an IP address. A machine that only repeats the addresses
// and ports of a better one is left out. Machines of weight 0 are left out too.
//
// # An answer without endpoints
//
//	known  Complete  meaning                                    what to do
//	false  false     no router has sent data about the app      wait a moment, or answer 503
//	true   false     all machines are idle, or a region that    answer 503
//	                 may have one does not answer
//	true   true      the app has no machine anywhere            answer 404
//
// An answer without endpoints ages too, while a region that may run the app is not covered. View.Asleep lists
// the machines that a proxy could wake.
//
// # Guarantees
//
//   - A lookup takes no lock and allocates nothing. A change of one machine in a large app copies the app's
//     list, and decodes only that machine.
//   - Known machines stay available when all routers and regions are down, and after
//     a restart of the process, which reads them from the last-good file. Age then
//     says how old the answer is.
//   - A machine is removed only when its region reports that, or on the evidence of a probe.
//     A region that cannot be reached, or answers from old state, never empties an app. So use
//     an answer even if it is old.
//   - A node or router that is behind can take traffic away from a machine, but gives none. A machine that has
//     ended, moved or lost its address comes back only by a later word of its worker, or from a source that
//     has been ready for 30 s.
//
// # The home
//
// A catalog with Config.Home takes the home's machines from a ready node of that region, or else from the
// router. Either way their changes apply at once: no router delays, holds or denies them. While no router
// answers, [Client.Direct] reports true.
//
// # Trials
//
// A machine's row may crash or hang a proxy. So routers send a new or changed row to other regions only after
// a proxy of its home has survived it. Ends, drains and health never wait.
//
// A catalog with Config.Alive tries each such row of its home: it shows the row in Lookup, calls Alive, and calls
// it again a second later. [AppsOnTrial] tells the check what to test. The catalog then tells every router.
// It also tries foreign rows whose home has no such proxy. For a trial it watches the app by itself, unless the
// proxy has a fixed list: it has called Watch or Wait, and never Get or Hold.
//
// If the proxy dies in a trial, the catalog starts without those versions of the rows. Ends and all other rows
// apply. It tries them once more within 10 s. After a second death, they wait until their content changes, or
// for `firebreak canary release`. A check that hangs for 10 s in a trial is a death too, and the process exits:
// see Config.OnHang. A check that fails twice in a row withholds the rows for a pause, which grows each time.
//
// So a proxy with Alive needs:
//
//   - Config.Dir, or it forgets which rows have killed it.
//   - A supervisor that starts it again.
//   - An orderly stop: end the context of [Client.Run], wait until Run returns, and only then close what Alive tests.
//   - A certificate of its own, because proxies that share one count as one.
//
// docs/reference/canary.md has the rules and their limits.
//
// # Probes
//
// A catalog with a home tries the ports of machines whose node is down or whose region is silent, with fewer
// than 200 connections a second. A machine is Failing while its host does not answer, or its port refuses. It
// is left out until it is confirmed, if its host was silent and then refused the port, or is short-lived and
// was silent for a minute. So traffic leaves a home whose workers have all died.
//
// Probes count only in a region where one has found an open port. If the proxy connects through a dialer of
// its own, set Config.NoProbes.
//
// # Certificates and revocations
//
// With Config.JoinDir, `firebreak run` renews the certificate, and follows new CAs and routers. The catalog
// reads the files again, and reports the certificate to `firebreak status`.
//
// Without it, set Config.Routers, and a certificate with the role client that you renew yourself. Either way,
// the catalog asks the routers of the certificate's fleet, and verifies their identity in the fleet, not their
// host name.
//
// With Config.JoinDir or Config.Cert, a catalog refuses revoked routers and nodes. It gets revocations from the
// global nodes if it can reach them, saves them in Config.Dir, and never waits for them. With Config.TLS it
// gets none.
//
// # Compatibility
//
// The exported API of this package stays backward compatible.
//
// Its subpackages are not supported:
//
//	core       stores what routers and nodes send, and builds each app's endpoints
//	trial      tries new rows, and withholds those that have killed the proxy
//	homewatch  watches a node of the home
//	probe      plans the probes, and keeps their results
//	tally      counts the requests and errors of each machine
package catalog
