// Package join groups what a process needs to join a fleet and to stay in it. Package global/issuer is
// the server, and internal/ops/setup/join is the procedure behind `firebreak join`.
//
//	token         the text with which a host joins
//	joinendpoint  the one request that a caller without a certificate may send
//	renewal       gets the first certificate, renews it, and learns addresses and revocations
//	revocation    keeps a process's revocations, and fetches them if the process has not joined
//	signed        creates and verifies signed revocations and lists of authorities
package join
