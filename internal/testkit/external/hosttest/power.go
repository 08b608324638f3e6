package hosttest

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
)

//go:embed boot.sh
var boot string

// plug connects a host to the bridge. The MAC address follows from the IP address, so the ARP caches
// of other hosts stay valid.
const plug = `
mkdir -p "$CGROUP"
ip netns add "$ID"
ip link add "$ID" master br0 up type veth peer eth0 netns "$ID" address "$(printf 02:77:00:00:00:%02x "${IP##*.}")"`

// unplug removes the link before it kills the processes, so that no peer sees a connection close.
const unplug = `
ip link set "$ID" down
echo 1 >"$CGROUP/cgroup.kill"
ip link delete "$ID"
ip netns delete "$ID"`

// powerOff is SIGRTMIN+4, on which systemd stops all units and exits.
const powerOff = syscall.Signal(38)

// Boot turns on a host that is off. It returns once systemd has tried to start all enabled units.
func (h *Host) Boot(ctx context.Context) error {
	if _, err := output(h.command(ctx, plug)); err != nil {
		return fmt.Errorf("connect %s: %w", h.Name, err)
	}
	var console strings.Builder
	nspawn := h.command(context.WithoutCancel(ctx), boot)
	nspawn.Stdout = &console
	nspawn.Stderr = &console
	nspawn.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Setsid: true}
	cgroup, err := os.Open(h.cgroup())
	if err != nil {
		return err
	}
	defer cgroup.Close()
	nspawn.SysProcAttr.UseCgroupFD = true
	nspawn.SysProcAttr.CgroupFD = int(cgroup.Fd())
	if err := nspawn.Start(); err != nil {
		return fmt.Errorf("boot %s: %w", h.Name, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	h.exited = make(chan struct{})
	go func() {
		_ = nspawn.Wait() // the console shows why a boot failed
		cancel()
		close(h.exited)
	}()
	if err := retry(ctx, func() error { return h.checkBooted(ctx, nspawn.Process.Pid) }); err != nil {
		if cutErr := h.Cut(); cutErr != nil {
			return errors.Join(err, cutErr)
		}
		return fmt.Errorf("boot %s: %w\n%s", h.Name, err, &console)
	}
	return nil
}

// checkBooted finds the host's systemd, and waits until it has no more units to start.
func (h *Host) checkBooted(ctx context.Context, nspawn int) error {
	if _, err := os.Stat(h.cgroup() + "/payload/system.slice"); err != nil {
		return err
	}
	pid, err := output(exec.CommandContext(ctx, "pgrep", "--parent", strconv.Itoa(nspawn), "systemd"))
	if err != nil {
		return err
	}
	h.systemd, err = strconv.Atoi(pid)
	if err != nil {
		return err
	}
	state, err := h.Run(ctx, "systemctl is-system-running --wait")
	if state == "degraded" { // a unit has failed, which is for the test to judge
		return nil
	}
	return err
}

// Shutdown stops all units in order, and returns once the host is off.
func (h *Host) Shutdown(ctx context.Context) error {
	if h.systemd == 0 {
		return errors.New(h.Name + " is off")
	}
	if err := syscall.Kill(h.systemd, powerOff); err != nil {
		return fmt.Errorf("shut down %s: %w", h.Name, err)
	}
	ctx, cancel := context.WithTimeout(ctx, stepWithin)
	defer cancel()
	select {
	case <-h.exited:
		return h.Cut()
	case <-ctx.Done():
		return fmt.Errorf("shut down %s: %w", h.Name, ctx.Err())
	}
}

// Reboot shuts the host down, and boots it with the same disk and a new boot id.
func (h *Host) Reboot(ctx context.Context) error {
	if err := h.Shutdown(ctx); err != nil {
		return err
	}
	return h.Boot(ctx)
}

// Cut turns the host off without warning, as a power cut does. It does nothing to a host that is off.
func (h *Host) Cut() error {
	if h.exited == nil {
		return nil
	}
	if _, err := output(h.command(context.Background(), unplug)); err != nil {
		return fmt.Errorf("cut %s: %w", h.Name, err)
	}
	<-h.exited
	h.exited = nil
	h.systemd = 0
	return removeCgroup(h.cgroup())
}
