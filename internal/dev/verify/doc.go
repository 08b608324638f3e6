// Package verify groups the observers that judge a running fleet from outside, as its users see it.
// The checks of a fleet's state against the truth are in package devfleet.
//
//	judge        sends requests through proxies, and counts the failed, slow and misrouted ones
//	audit        writes numbered rows over HTTP, and checks each answer against the acknowledged writes
//	propagation  measures how long a write takes to become visible in each tier
package verify
