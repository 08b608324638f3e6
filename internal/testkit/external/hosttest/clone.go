package hosttest

import (
	"context"
	"testing"
)

// Clone returns a host that is off, with the next address and a copy of the disk of h, which must be
// off too. The copy has the machine id of h, as one that a hypervisor makes.
func (h *Host) Clone(t testing.TB, name string) *Host {
	t.Helper()
	if h.exited != nil {
		t.Fatalf("clone %s: it is on", h.Name)
	}
	c := New(t, name)
	if _, err := output(h.command(t.Context(), `cp --archive upper docker "$1"`, c.dir)); err != nil {
		t.Fatalf("clone %s: %v", h.Name, err)
	}
	return c
}

// ResetMachineID makes a host that is off draw a new machine id at its next boot, as a cloud's image does.
func (h *Host) ResetMachineID(ctx context.Context) error {
	_, err := output(h.command(ctx, ": >upper/etc/machine-id; rm -f upper/var/lib/dbus/machine-id"))
	return err
}
