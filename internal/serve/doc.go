// Package serve groups what the roles share as servers. A package belongs here if several tiers need
// it to run as a process or to answer callers.
//
//	config       the configuration file of each role: keys, defaults and checks
//	rpc          gRPC servers and connections, with mutual TLS or on a unix socket
//	accesstable  which roles may connect to each listener, and call each gRPC method
//	relay        lets people reach every process through a router's port
//	join         a process's side of joining: tokens, renewals and revocations
//	httpd        the HTTP server and its limits
//	httpapi      the common part of the JSON APIs, and their OpenAPI documents
//	sql          the PostgreSQL port, and the formats of SQL requests and values
//	adminport    /metrics, /livez, /readyz and /debug/pprof
//	facts        what a process reports about itself: its disk, crashes, certificate and peers
//	finding      turns the engine's problems into findings for alarms
//	actionlog    records what operators do through a process
//	killswitch   reads the kill switches in a file on the host
//	watchdog     ends a process whose loops have stopped making progress
package serve
