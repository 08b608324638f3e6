// Package testkit groups the helpers that only tests use. A helper belongs here once the tests of
// several packages need it. The program firebreak may not import these packages.
//
//	harness     runs a fleet of real processes, set up with init and join
//	inprocess   real or mock nodes, routers and issuers inside the test's process
//	external    runs other real software: Consul, Nomad, Podman, Kubernetes, systemd, S3
//	testapp     machines that fail as real ones do, for the tests of proxies
//	wan         a wide-area network of network namespaces, with delays
//	diskfault   makes the disk fail, slow down or hang for one process
//	exectest    runs programs, and waits for their effects
//	certtest    issues real certificates
//	sqltest     checks that a fleet answers SQL like one database
//	transcript  compares the output that the manual shows with what its commands print
//	ptytest     opens pseudo-terminals
//	shortdir    temporary directories whose paths are short enough for unix sockets
//	seeded      gives property tests their seeds
//	need        fails a test whose host lacks a program, a privilege or a feature
//	testmain    prepares the process of a package's tests, in TestMain
package testkit
