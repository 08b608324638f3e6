package clone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/system/machineid"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/installation"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/serve/join/renewal"
)

// Role is one role of this host.
type Role struct {
	Path string // of its configuration file
	File config.File
}

// Error says that a role is a copy. It comes with the exit code exit.Config.
type Error struct {
	Reason string

	role Role
}

func (e *Error) Error() string {
	join := func(word string) string {
		if dir, _ := filepath.Abs(filepath.Dir(e.role.Path)); dir != "/etc/firebreak" {
			return fleet.Command("join", word, "--dir", dir)
		}
		return fleet.Command("join", word)
	}
	return fmt.Sprintf("this host is a copy of %s, and must not use its name: %s\n"+
		"To join as a new host, run: %s\nIf the disk has moved here, and the original is permanently gone, run: %s",
		cmp.Or(e.role.File.Shared().Node, "another host"), e.Reason, join("TOKEN"), join("--moved"))
}

func (r Role) refuse(reason string) error { return exit.With(exit.Config, &Error{reason, r}) }

// Check returns an *Error if the role is a copy, and otherwise nil. Call it before the role talks to its
// fleet or changes its address. newHost is the address that it is about to be given, or "".
func (r Role) Check(ctx context.Context, newHost string) error {
	if err := r.CheckRecord(); err != nil {
		return err
	}
	o := r.read()
	if at := r.findOriginal(ctx, newHost, o.Address, o.watched()); at != "" {
		return r.MarkCopy("the original runs at " + at)
	}
	return nil
}

// CheckRecord is the part of Check that asks no other host.
func (r Role) CheckRecord() error {
	o := r.read()
	switch {
	case o.Verdict != "":
		return r.refuse(o.Verdict)
	case machineid.Read().Contradicts(o.MachineID):
		return r.refuse("the machine id has changed")
	}
	return nil
}

// MarkCopy makes every later Check fail for a reason, and returns that error.
func (r Role) MarkCopy(reason string) error {
	o := r.read()
	o.Verdict = reason
	return errors.Join(r.refuse(reason), r.write(o))
}

// RecordJoin records the machine and the address of a role that has passed Check, unless it has them. So
// a disk is protected before its first start.
func (r Role) RecordJoin() error {
	o := r.read()
	o.MachineID = cmp.Or(o.MachineID, machineid.Read().Lasting())
	o.Address = cmp.Or(o.Address, r.ownAddress())
	return r.write(o)
}

// RecordStart records the machine and the address of a role that has passed Check and starts. It reports
// whether the role has moved with this start. An address that is only late is no move, nor is the return
// to the former one.
func (r Role) RecordStart() (moved bool, _ error) {
	o := r.read()
	advertised := renewal.AddressesOf(r.File).GetGrpc()
	left := r.hasLeft(o.Address, "")
	moved = left && advertised != o.Address && advertised != o.Former
	if left {
		o.Former = o.Address
		o.MovedAt = time.Now()
	}
	o.MachineID = cmp.Or(o.MachineID, machineid.Read().Lasting())
	if advertised != o.Address {
		o.Address = r.ownAddress()
	}
	return moved, r.write(o)
}

// Adopt makes this host the original of some roles. If one of them still runs at its recorded address,
// Adopt changes nothing. newHost is as for Check.
func Adopt(ctx context.Context, newHost string, roles ...Role) error {
	for _, r := range roles {
		o := r.read()
		if at := r.findOriginal(ctx, newHost, o.Address, o.Former); at != "" {
			return fmt.Errorf("%s still runs at %s: turn that host off permanently, or join with a token instead of --moved",
				r.File.Shared().Node, at)
		}
	}
	for _, r := range roles {
		if err := r.write(origin{HostKey: r.read().HostKey, MachineID: machineid.Read().Lasting()}); err != nil {
			return err
		}
	}
	return nil
}

// ownAddress returns the advertised host:port of the role's gRPC if this host has that IP address, or "".
func (r Role) ownAddress() string {
	if !installation.HasIP(installation.Advertised(r.File)) {
		return ""
	}
	return renewal.AddressesOf(r.File).GetGrpc()
}

// hasLeft reports whether this host has lost a recorded address, or the role uses another one.
func (r Role) hasLeft(address, newHost string) bool {
	ip, _, err := net.SplitHostPort(address)
	return err == nil && (!installation.HasIP(ip) || ip != cmp.Or(newHost, installation.Advertised(r.File)))
}
