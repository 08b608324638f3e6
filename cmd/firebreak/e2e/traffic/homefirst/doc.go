// Package homefirst tests that an accident outside a region does not hurt that region's proxies, and
// that failover still works. It needs root.
//
// The fleet comes from init and join. Regions a and b have three hosts, and c has one. The only
// global node and router share a host at a fourth site. A round trip between sites takes 80 ms.
//
// In b, nginx, HAProxy, Envoy, Caddy and Traefik follow an edge whose home is b, and the example
// proxy uses Transport. All six carry requests and a WebSocket during each accident, while b
// deploys. A second edge in b has no home. It is the control: it shows that the accident has
// happened, and what harm it can do.
//
// The short form runs in make test-integration, and judges no time. The long form, make
// test-accidents, has larger accidents, judges times, and prints a table. It plays the accident with
// 2,000 apps once for each proxy alone. Keep the machine otherwise idle for it.
//
// The accidents of routes have a fleet of their own, with one host in a and b. Each proxy has an edge as
// join --proxy sets it up. Their short form plays only the hung app and a small flood of routes, behind
// nginx, HAProxy and Envoy. The long form plays the flood of 10,000 routes once for each proxy alone.
// A reload of Caddy drops a request that it has accepted and not yet read. On a busy machine, an accident
// can therefore fail with EOF from Caddy.
//
// Another small fleet has its only router and global node in region a, 150 ms from b. They and
// their link fail in several ways, while b deploys. That test has the tag alone. It judges the
// delay of each deploy, and logs a table. In make test-accidents, the median deploy must take the same time
// within 50 ms, whether the router is near, far, frozen or gone.
//
// The last fleet tests the probes of edges. Each of the five proxies has an edge as join --proxy sets it
// up. The home's workers lose power, a short-lived host vanishes, a firewall closes a path, and
// Firebreak's own processes stop. The short form has the tag alone, and judges no time. make test-probes
// judges times, and stops the processes for 15 minutes, during which the home's workers are cut off and an
// app restarts. A smaller form of that fleet shuts down one host of a region of two.
package homefirst
