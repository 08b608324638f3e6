// Package proxies tests the role edge from outside: real proxies, resolvers and gRPC clients
// route by it while the fleet behind it changes and fails.
package proxies
