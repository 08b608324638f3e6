// Package sources tests the role worker from outside, with each real source: requests go through
// HAProxy and Envoy while machines start, fail and are replaced. All programs run in network,
// mount and process namespaces of the tests' own.
package sources
