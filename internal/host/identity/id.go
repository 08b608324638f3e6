// Package identity authenticates processes to each other. An identity is one
// SPIFFE-style URI in a certificate: the fleet, the role, the region if the
// role has one, and a name.
//
// TLS is 1.3 and mutual. A peer's certificate must be signed by our authority,
// be valid now, have exactly one URI of a known form and both key usages, and
// belong to our fleet. Then the caller's accept function decides. All of this
// happens inside the handshake, so no data of a refused peer is read. Every
// refusal is logged with the peer's address, its URI and the reason.
//
// A Source holds the certificate of one process and rereads its files when they
// change; unusable files never replace the certificate in use. It refuses revoked
// peers, and closes their connections. An Authority is the root of a fleet. An
// Issuer is a key below it, with which global nodes issue certificates.
package identity

import (
	"errors"
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Role is the kind of a process or person.
type Role uint8

// The roles. The zero value is no role.
const (
	Node     Role = 1 // a region node
	Gateway  Role = 2 // a region node that also reports and answers routers
	Global   Role = 3 // a global node
	Router   Role = 4
	Operator Role = 5 // a person, or a tool that a person runs
	Client   Role = 6 // a consumer: a proxy or a worker's daemon
)

// String returns the role's name in logs and configuration.
func (r Role) String() string {
	switch r {
	case Node:
		return "node"
	case Gateway:
		return "gateway"
	case Global:
		return "global"
	case Router:
		return "router"
	case Operator:
		return "operator"
	case Client:
		return "client"
	}
	return fmt.Sprintf("role(%d)", uint8(r))
}

// ID is one identity. Region is set for Node and Gateway, and only for them.
type ID struct {
	Fleet  string
	Role   Role
	Region string
	Name   string
}

const scheme = "spiffe://"

// String returns the URI: spiffe://<fleet>/ followed by region/<r>/node/<name>,
// region/<r>/gateway/<name>, global/node/<name>, router/<name>, operator/<name>
// or client/<name>.
func (id ID) String() string {
	switch id.Role {
	case Node, Gateway:
		return scheme + id.Fleet + "/region/" + id.Region + "/" + id.Role.String() + "/" + id.Name
	case Global:
		return scheme + id.Fleet + "/global/node/" + id.Name
	}
	return scheme + id.Fleet + "/" + id.Role.String() + "/" + id.Name
}

// Cluster returns the cluster whose member id may be: "region/<r>" or "global",
// or "" for the other roles.
func (id ID) Cluster() string {
	switch id.Role {
	case Node, Gateway:
		return "region/" + id.Region
	case Global:
		return "global"
	}
	return ""
}

// Check returns an error that names every invalid part of id.
func (id ID) Check() error {
	errs := []error{fleet.CheckFleet(id.Fleet), fleet.Worker(id.Name).Check()}
	switch id.Role {
	case Node, Gateway:
		errs = append(errs, fleet.Region(id.Region).Check())
	case Global, Router, Operator, Client:
		if id.Region != "" {
			errs = append(errs, fmt.Errorf("role %v must not have a region, got %q", id.Role, id.Region))
		}
	default:
		errs = append(errs, fmt.Errorf("unknown role %d", uint8(id.Role)))
	}
	return errors.Join(errs...)
}

// Parse reads a URI. It accepts only the exact forms that String returns: no
// port, user, query, escape or trailing slash.
func Parse(uri string) (ID, error) {
	rest, ok := strings.CutPrefix(uri, scheme)
	if !ok {
		return ID{}, fmt.Errorf("identity %q: want %s", uri, scheme)
	}
	var id ID
	switch p := strings.Split(rest, "/"); {
	case len(p) == 5 && p[1] == "region" && p[3] == "node":
		id = ID{Fleet: p[0], Role: Node, Region: p[2], Name: p[4]}
	case len(p) == 5 && p[1] == "region" && p[3] == "gateway":
		id = ID{Fleet: p[0], Role: Gateway, Region: p[2], Name: p[4]}
	case len(p) == 4 && p[1] == "global" && p[2] == "node":
		id = ID{Fleet: p[0], Role: Global, Name: p[3]}
	case len(p) == 3 && p[1] == "router":
		id = ID{Fleet: p[0], Role: Router, Name: p[2]}
	case len(p) == 3 && p[1] == "operator":
		id = ID{Fleet: p[0], Role: Operator, Name: p[2]}
	case len(p) == 3 && p[1] == "client":
		id = ID{Fleet: p[0], Role: Client, Name: p[2]}
	default:
		return ID{}, fmt.Errorf("identity %q: its path has an unknown format", uri)
	}
	if err := id.Check(); err != nil {
		return ID{}, fmt.Errorf("identity %q: %w", uri, err)
	}
	return id, nil
}
