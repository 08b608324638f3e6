package worker

import "context"

// Source says what runs on this host, and when to look again. The daemon never runs two calls
// of List at once, but List, Watch and Stop may overlap.
type Source struct {
	// Name is stored with each machine, so that sources do not end each other's machines. A
	// source without a name owns the machines that have none, also those published by hand.
	Name string

	// List returns all machines of the source. After an error nothing changes, so return one
	// rather than a part of the list. It is called after each change and every 30 seconds, and
	// has 10 seconds. Required.
	List func(ctx context.Context) ([]Machine, error)

	// Watch follows the source until ctx ends or it fails; then it is called again, with backoff.
	// It calls changed once it is sure to miss no change, and after each change. changed never
	// blocks. If Watch is nil, call [Daemon.Changed] or [Daemon.Sync] instead.
	Watch func(ctx context.Context, changed func()) error

	// Stop stops a machine that another worker has taken over, or that was destroyed. The
	// machine has been published as stopping, and ends when Stop returns nil. If Stop is nil, the
	// machine ends at once, and an alarm asks an operator to stop it.
	Stop func(ctx context.Context, id string) error

	// Local means that the source knows nothing of the fleet. The daemon appends ".WORKER.REGION"
	// to its ids, gives the host's address to machines that have none, and leaves out machines on
	// a loopback address, unless the host has one too.
	Local bool

	// Trusted means that the list is the caller's own record. It is written as it is: the guard
	// against mass removal and the limit on writes do not apply.
	Trusted bool

	// Forgets says what the first list after a failure of the source may lack, although it runs.
	Forgets Forgetting

	// Verify means that other programs may take the ports of the source's machines. While the
	// source or the daemon cannot confirm a machine, the machine ends once its ports have closed,
	// or a new machine has one of them. After a minute it ranks like a machine that warns.
	Verify bool

	// Shared means that several workers of the region list the same machines, as the replicas in a
	// Kubernetes cluster do. Readers get the list of one current worker, under the worker name "cluster".
	// It needs Local and Verify. A region can have only one such source.
	Shared bool
}

// Forgetting says which lists of a source the guard against mass removal distrusts.
type Forgetting int

// The ways in which a source may forget.
const (
	ForgetsSome    Forgetting = iota // as an agent that has restarted, and learns of its machines one by one
	ForgetsAll                       // as a directory that is not mounted: only an empty list is distrusted
	ForgetsNothing                   // every list is believed
)
