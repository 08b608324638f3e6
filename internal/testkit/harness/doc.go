// Package harness runs a fleet of real processes for a test. It sets the fleet up as a user does,
// with init, token create and join.
//
// A command runs once, and only observations are polled. [Host.Run] fails the test if its command
// fails, because a user would see that failure too. [Host.Observe] and [Await] repeat until a
// condition holds, and must change nothing.
//
// A process learns of a change some time after the command that made it has returned. So before a
// test acts on a process, it waits until that process knows: see [Host.AwaitReady] and
// [Fleet.AwaitSeen].
//
//	f := harness.New(t)
//	f.AddHost("first").Init(t)
//	node := f.AddHost("iad-1")
//	node.Join(t, f.Operator.Token(t, "--region", "iad"))
//	node.Run(t, "machine", "publish", "m1", "--app", "web", "--address", node.IP, "--socket", node.Socket())
//	f.Operator.Observe(t, "iad", "where", "web")
//
// Each method takes the test that it fails, so subtests can share a fleet. All processes end with
// the test that called [New]. Different hosts may be used concurrently, but one host may not.
package harness
