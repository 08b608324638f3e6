// Package worker is the daemon of a worker.
package worker
