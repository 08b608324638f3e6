// Package timing groups the packages that decide when a loop runs next.
//
//	backoff    spaces retries exponentially, with jitter; every retry loop uses it
//	beat       aligns the periodic checks of a process, so that they share a wake-up
//	wakeup     tells a goroutine that it has work
//	timescale  shortens retention times and long intervals, in builds for tests only
package timing
