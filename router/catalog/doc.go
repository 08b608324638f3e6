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
//		go func() { log.Fatal(machines.Run(context.Background())) }()
//		machines.Watch("web")
//		log.Fatal(http.Serve(listener, &httputil.ReverseProxy{
//			Rewrite: func(r *httputil.ProxyRequest) {
//				r.SetXForwarded()
//				r.Out.URL.Scheme = "http" // or a client could choose
//			},
//			Transport:    machines.Transport(),
//			ErrorHandler: catalog.Refuse,
//		}))
//	}
//
// Join it to the fleet once, with a token from `firebreak token create --role edge --region iad`. Then run it
// beside the process that renews its certificate, as the same user:
//
//	firebreak join TOKEN --certificate-only --dir /var/lib/proxy --name proxy-1
//	firebreak run --role edge -c /var/lib/proxy/edge.toml &
//	go run . 127.0.0.1:8080 /var/lib/proxy
//
// # The five fields that most proxies need
//
//	JoinDir  the --dir of `firebreak join`, which has the certificate and the routers' addresses
//	Home     the proxy's region; traffic stays there while half of an app's machines there are healthy
//	Dir      where the catalog saves its machines, for a start while no router answers
//	Alive    the proxy's own health check; with it, a change that hangs this proxy is kept from the others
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
//   - A machine that has ended, moved or lost its address comes back only by a newer word of its
//     worker, not from a node or router that is behind.
//
// # Canaries
//
// A router sends an app's changes to one proxy first, and to the others once that proxy has passed its check.
// Only a catalog with Config.Alive has a check, and can be such a canary. A check that hangs or fails keeps
// the change from the other proxies. [AppsOnTrial] tells the check what to test. Give each proxy a certificate
// of its own, because proxies that share one count as one.
//
// # The home
//
// A catalog with Config.Home takes the home's machines from one of its nodes. A router can delay such a
// change by a second, and by the time for which a canary checks it. Without a router, changes apply at
// once, and Direct reports true. The catalog saves them once Config.Alive has passed. A change that the
// router was holding stays held. If no node of the home is ready, its machines come from the router.
//
// # Probes
//
// With Config.ProbeMachines, a catalog tries the ports of machines whose node is down or whose region is
// silent, with fewer than 200 connections a second. A machine is Failing while its host does not answer. If
// its port has refused for 5 s, it is Failing until it is confirmed. If its short-lived host has not
// answered for a minute, it is left out until then. So traffic leaves a home whose workers have all died.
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
//	homewatch  watches a node of the home
//	probe      plans the probes, and keeps their results
package catalog
