// Package judge sends steady requests through proxies, and judges each one as a user would.
//
// Every test machine names its app, region, host and id in its answers: see [Machine.Identify]. A
// [Route] is one app behind one proxy. [Run] sends requests on routes, and reports a [Result] for
// each. [Results.Count] counts the requests that failed, were slow, left the proxy's region, or
// reached the wrong app.
//
// The judge knows nothing about the fleet or about what happens to it, and it excuses no failure.
// A test causes events while Run runs, and decides which counts must be zero.
package judge
