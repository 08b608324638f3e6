// Package poolstream serves firebreak.pool.v1.PoolService: the pools and routes of a catalog, for a
// proxy in any language. pool.proto describes the calls. Packages endpoint and route decide what it says.
//
// It guarantees:
//
//   - A pool is sent only once its app is known. So a proxy keeps its own copy when a new edge knows less.
//   - The proxy is told to drop its routes only once the edge has stopped waiting for regions.
//   - An update has only what has changed. A route and its pool arrive in the same update.
//   - Nothing is queued. A slow client gets the latest state when it reads again, and delays no other.
//
// A proxy may report its requests by ReportCounts. That is a call of its own, so that an invalid report ends no stream.
//
// # As a canary
//
// A client that calls itself a canary gets a Check for each call of Server.Alive. The check hangs while
// the client does not answer. A stream that ends without a goodbye is a crash: see Server.TakeCrash. Other
// clients decide nothing.
//
// A canary also gets the pools of the apps on trial, because it may ask for them at their first request.
// Only one that has named all its pools in its first message gets no others.
//
// This package is not a supported API: any release may change it.
package poolstream
