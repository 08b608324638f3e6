package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/system/mount"
	"github.com/firebreak-dev/firebreak/internal/serve/killswitch"
)

// Files returns the paths of the process's certificate files.
func (t TLS) Files() identity.Files { return identity.Files{Cert: t.Cert, Key: t.Key, CA: t.CA} }

// Match returns an error if the identity in a certificate differs from the
// configuration. The certificate decides who a node is.
func Match(id identity.ID, f File) error {
	c := f.Shared()
	var errs []error
	same := func(key, file, cert string) {
		if file != cert {
			errs = append(errs, fmt.Errorf("the certificate is for %s %q, but the configuration says %q", key, cert, file))
		}
	}
	same("fleet", c.Fleet, id.Fleet)
	same("node", c.Node, id.Name)
	want := []identity.Role{identity.Router}
	switch f := f.(type) {
	case *Region:
		want = []identity.Role{identity.Node, identity.Gateway}
		same("region", f.Region, id.Region)
		if f.IsGateway(id) && len(f.Globals) == 0 {
			errs = append(errs, errors.New("the certificate is for a gateway, which reports to the global nodes, but the key 'globals' is empty"))
		}
	case *Global:
		want = []identity.Role{identity.Global}
	case *Edge:
		want = []identity.Role{identity.Client}
	}
	if err := identity.HasRole(id.Fleet, want...)(id); err != nil {
		errs = append(errs, fmt.Errorf("the certificate: %w", err))
	}
	return errors.Join(errs...)
}

// IsGateway reports whether a node with this certificate is a gateway of its
// region.
func (r *Region) IsGateway(id identity.ID) bool {
	if r.Gateway != nil {
		return *r.Gateway
	}
	return id.Role == identity.Gateway
}

// switchesOf returns the switches that a role's control file may set.
func switchesOf(f File) []string {
	if _, ok := f.(*Router); ok {
		return killswitch.RouterSwitches
	}
	return killswitch.NodeSwitches
}

// CheckControl returns an error if the control file of the configuration cannot
// be used.
func CheckControl(f File) error {
	_, err := killswitch.Open(f.Shared().Control, nil, switchesOf(f)...)
	return err
}

// CheckOnHost checks the files that f names as a start would, and compares the names
// in the certificate. Notes are problems that do not prevent a start. On a host
// that has none of the files, CheckOnHost returns only a note about that.
func CheckOnHost(f File) (notes []string, err error) {
	c := f.Shared()
	files := append([]string{c.TLS.Cert, c.TLS.Key, c.TLS.CA}, tokenFiles(f).All()...)
	r, _ := f.(*Region)
	if !slices.ContainsFunc(files, func(path string) bool { _, err := os.Stat(path); return err == nil }) {
		return []string{"none of the files that the configuration names exists on this host: " + strings.Join(files, ", ")}, nil
	}
	var errs []error
	if s, err := identity.Load(c.TLS.Files()); err != nil {
		errs = append(errs, err)
	} else {
		errs = append(errs, Match(s.ID(), f))
		if edge, ok := f.(*Edge); ok {
			errs = append(errs, s.Home().Check(edge.Home))
		}
		notes = append(alarm.OfCertificate(s.Facts(""), time.Now()), nameNotes(s, mutualTLSOf(f))...)
		if r != nil && len(r.Globals) > 0 && !r.IsGateway(s.ID()) && s.Holder().Host == "" { // one that has joined uses them
			notes = append(notes, "this node is not a gateway, so it does not use the key 'globals'. Routers find a region through its gateways: set gateway = true on two to four nodes of the region")
		}
	}
	notes = append(notes, diskNotes(f)...)
	_, err = ReadTokens(f)
	errs = append(errs, err)
	return notes, errors.Join(append(errs, CheckControl(f))...)
}

// nameNotes returns a note if the certificate does not contain the address that
// others dial: ordinary TLS clients refuse it there.
func nameNotes(s *identity.Source, g GRPC) []string {
	if name := s.UngrantedName(cmp.Or(g.Advertise, g.Listen)); name != "" {
		return []string{identity.GrantAdvice(s.ID(), name)}
	}
	host := s.LacksHost(cmp.Or(g.Advertise, g.Listen))
	if host == "" {
		return nil
	}
	return []string{fmt.Sprintf("the certificate does not name %s, the address that clients connect to, so Prometheus, curl, Python and Node.js reject it: issue it again with --host %s", host, host)}
}

// GRPCOf returns the gRPC listener of a role. An edge has none.
func GRPCOf(f File) GRPC {
	switch f := f.(type) {
	case *Region:
		return f.GRPC
	case *Global:
		return f.GRPC
	case *Router:
		return f.GRPC
	}
	return GRPC{}
}

// GossipOf returns the gossip keys of a role. Routers and edges have none.
func GossipOf(f File) Gossip {
	switch f := f.(type) {
	case *Region:
		return f.Gossip
	case *Global:
		return f.Gossip
	}
	return Gossip{}
}

// mutualTLSOf returns the TCP listener at which a role shows its certificate.
func mutualTLSOf(f File) GRPC {
	if edge, ok := f.(*Edge); ok {
		return GRPC(edge.Metrics)
	}
	return GRPCOf(f)
}

// diskNotes returns notes about a database on a network file system, and about
// checkpoints on the same disk as the database.
func diskNotes(f File) (notes []string) {
	data := f.Shared().Data
	if on, err := mount.Of(data); err == nil && on.Network() {
		notes = append(notes, NetworkWarning(data, on))
	}
	var copies Checkpoint
	switch f := f.(type) {
	case *Region:
		copies = f.Checkpoint
	case *Global:
		copies = f.Checkpoint
	}
	if to, err := address.Parse(copies.Dir); err == nil && to.Survives(data) == address.Nothing {
		notes = append(notes, fmt.Sprintf("checkpoint.dir %s is on the same disk as the database, so a disk failure loses both: use object storage, or a directory on another disk or host", copies.Dir))
	}
	return notes
}

// NetworkWarning returns the warning about a data directory on a network file
// system.
func NetworkWarning(data string, on mount.Mount) string {
	return fmt.Sprintf("the data directory %s is on a network file system (%s, %s), which can corrupt or lose databases: use a directory on a local disk", data, on.Type, on.Source)
}
