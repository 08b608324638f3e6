// Package reboot takes the traffic from a host's machines before the host stops them, and before it
// starts them again, perhaps on each other's ports. The units firebreak-shutdown and firebreak-boot
// call it. At a boot, Podman and Nomad wait until it returns, and so does a Docker without fresh ports.
//
// The node does the writing. This package asks for the write, and waits until proxies can know of
// it. Each function has a time limit, and nothing is left to undo after an error.
package reboot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// The time limits. Those of the units are longer, because a process needs time to start.
const (
	BootWithin     = 4 * time.Second
	ShutdownWithin = 6 * time.Second
)

const (
	// No proxy confirms a change, so each gets this long after the nodes have it.
	proxiesAtBoot     = time.Second
	proxiesAtShutdown = 2 * time.Second

	askEvery = 50 * time.Millisecond // while the node starts
)

// Node is the region node of this host.
type Node interface {
	EndBoot(context.Context, *regionpb.EndBootRequest) (*regionpb.EndBootResponse, error)
	Wait(context.Context, *regionpb.WaitRequest) (*regionpb.WaitResponse, error)
	Status(context.Context, *regionpb.StatusRequest) (*regionpb.StatusResponse, error)
}

// AfterBoot waits for the node to start, and to stop the machines of earlier boots. It returns one
// sentence for the log.
func AfterBoot(ctx context.Context, node Node) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, BootWithin)
	defer cancel()
	ended, err := endEarlierBoots(ctx, node)
	if err != nil {
		return "", fmt.Errorf("machines of the last boot may still get traffic: %w", err)
	}
	done := "no machine of an earlier boot gets traffic"
	if ended.GetMachines() > 0 {
		done = "stopped the traffic to " + machines(ended) + " of the last boot"
		err = awaitReady(ctx, node)
	}
	if err == nil {
		err = awaitProxies(ctx, node, ended, proxiesAtBoot)
	}
	if err != nil {
		return "", fmt.Errorf("%s, but %w", done, err)
	}
	if ended.GetMachines() > 0 {
		<-ctx.Done() // a request that a proxy is retrying keeps the old ports for some seconds
	}
	return done, nil
}

// endEarlierBoots repeats its request until the node has answered it, or ctx ends.
func endEarlierBoots(ctx context.Context, node Node) (*regionpb.EndBootResponse, error) {
	for {
		ended, err := node.EndBoot(ctx, &regionpb.EndBootRequest{})
		if err == nil {
			return ended, nil
		}
		if backoff.Wait(ctx, askEvery) != nil {
			return nil, fmt.Errorf("waited %v for the node: %w", BootWithin, err)
		}
	}
}

// awaitReady waits until the node has caught up with its region. Before that it may know no live peer,
// so Wait proves nothing. If it never does, the whole region was down, and routers and edges need all
// the time there is to find it again.
func awaitReady(ctx context.Context, node Node) error {
	for {
		if status, _ := node.Status(ctx, &regionpb.StatusRequest{}); status.GetFit() {
			return nil
		}
		if backoff.Wait(ctx, askEvery) != nil {
			return errors.New("proxies may not know, because the node has not caught up with its region")
		}
	}
}

// BeforeShutdown stops the machines of this boot, if the system shuts down. The function state returns
// systemd's word for the system, as SystemState does. BeforeShutdown returns one sentence for the log.
func BeforeShutdown(ctx context.Context, node Node, state func(context.Context) (string, error)) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, ShutdownWithin)
	defer cancel()
	system, err := state(ctx)
	if err != nil {
		return "", fmt.Errorf("machines keep their traffic, because systemd does not say whether the system shuts down: %w", err)
	}
	if system != "stopping" {
		return "the system is not shutting down, so machines keep their traffic", nil
	}
	// One attempt is enough, because systemd starts no node during a shutdown.
	ended, err := node.EndBoot(ctx, &regionpb.EndBootRequest{Shutdown: true})
	if err != nil {
		return "", fmt.Errorf("machines may get traffic while they shut down: %w", err)
	}
	if err := awaitProxies(ctx, node, ended, proxiesAtShutdown); err != nil {
		return "", fmt.Errorf("stopped the traffic to %s for the shutdown, but %w", machines(ended), err)
	}
	return "stopped the traffic to " + machines(ended) + " for the shutdown", nil
}

// awaitProxies waits until the live nodes have a write. If the write took traffic from a machine, it
// then gives the proxies time to follow. The deadline of ctx limits both.
func awaitProxies(ctx context.Context, node Node, ended *regionpb.EndBootResponse, pause time.Duration) error {
	err := awaitNodes(ctx, node, ended.GetWritten(), pause)
	if ended.GetMachines() > 0 && backoff.Wait(ctx, pause) != nil && err == nil {
		return errors.New("proxies had little time to follow")
	}
	return err
}

// awaitNodes leaves the last part of the time to the proxies, so that a dead node cannot use it up.
func awaitNodes(ctx context.Context, node Node, written *regionpb.Written, pause time.Duration) error {
	if len(written.GetPoints()) == 0 {
		return nil
	}
	deadline, _ := ctx.Deadline()
	left := time.Until(deadline)
	answer, err := node.Wait(ctx, &regionpb.WaitRequest{
		Points:    written.GetPoints(),
		Scope:     regionpb.WaitScope_WAIT_SCOPE_REGION,
		TimeoutMs: max(left-pause, left/2, time.Millisecond).Milliseconds(),
	})
	if err != nil {
		return fmt.Errorf("other nodes may not know: %w", err)
	}
	if answer.GetReached() {
		return nil
	}
	var names []string
	for _, lack := range answer.GetLacks() {
		names = append(names, lack.GetNode())
	}
	return fmt.Errorf("these nodes have not confirmed it: %s", strings.Join(slices.Compact(names), ", "))
}

func machines(ended *regionpb.EndBootResponse) string {
	if ended.GetMachines() == 1 {
		return "1 machine"
	}
	return fmt.Sprint(ended.GetMachines(), " machines")
}
