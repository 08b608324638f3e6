// Package security groups the end-to-end tests of who may join a fleet, and what each role may do.
//
//	issuing    joins with tokens, renewals under traffic, and revocations
//	laptop     access for people who reach only a router's port
//	oversized  the costliest bad requests, within the advised memory
//	strangers  who reaches the ports of containers
//	threats    each "cannot" of docs/threat-model.md
package security
