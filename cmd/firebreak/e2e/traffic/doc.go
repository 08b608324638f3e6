// Package traffic groups the end-to-end tests that send requests through real proxies, and check which
// machines answer.
//
//	proxies    proxies, resolvers and gRPC clients follow an edge while the fleet changes and fails
//	python     the example proxy in Python follows an edge's pools
//	routes     all five proxies serve routes alike
//	sources    the worker daemon follows each real source while machines start and fail
//	homefirst  an accident outside a region does not hurt that region's proxies
//	deadlock   a row that hangs proxies stays in its region, whose proxies recover
//	wrongapp   no request reaches the wrong app, although addresses and ports are reused
//	spot       a region works as an autoscaling group, whose hosts come and go
package traffic
