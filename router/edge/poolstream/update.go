package poolstream

import (
	"strings"

	"google.golang.org/protobuf/proto"

	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
)

const (
	// partBytes is the size at which an update begins its next message. Clients refuse over 4 MiB by default.
	partBytes = 1 << 20

	fieldBytes = 4 // the tag and the length of a field, at most
)

// update is one update, split into messages. The zero update is empty.
type update struct {
	parts []*poolv1.WatchPoolsResponse
	bytes int // of the last part
}

// poolChange is what an update says about one pool.
type poolChange struct {
	head              *poolv1.Pool // the fields that each part repeats
	replace           bool
	endpoints, asleep listChange
}

func (c poolChange) isEmpty() bool { return !c.replace && c.endpoints.isEmpty() && c.asleep.isEmpty() }

// routesChange is what an update says about the routes.
type routesChange struct {
	complete, replace bool
	removed, routes   []*poolv1.Route
}

func (u *update) isEmpty() bool { return len(u.parts) == 0 }

// partFor returns the message that has room for a field of some size.
func (u *update) partFor(size int) *poolv1.WatchPoolsResponse {
	size += fieldBytes
	if u.isEmpty() || u.bytes+size > partBytes {
		if !u.isEmpty() {
			u.parts[len(u.parts)-1].More = true
		}
		u.parts = append(u.parts, &poolv1.WatchPoolsResponse{})
		u.bytes = 0
	}
	u.bytes += size
	return u.parts[len(u.parts)-1]
}

func (u *update) removePool(name string) {
	part := u.partFor(len(name))
	part.RemovedPools = append(part.RemovedPools, name)
}

func (u *update) refuse(name string, reason error) {
	r := &poolv1.Refusal{Pool: strings.ToValidUTF8(name[:min(len(name), maxName)], ""), Reason: shorten(reason.Error())}
	part := u.partFor(proto.Size(r))
	part.Refusals = append(part.Refusals, r)
}

func (u *update) changePool(c poolChange) {
	var in *poolv1.WatchPoolsResponse
	var pool *poolv1.Pool
	poolFor := func(size int) *poolv1.Pool {
		if part := u.partFor(size); part != in {
			in = part
			pool = proto.CloneOf(c.head)
			part.Pools = append(part.Pools, pool)
			u.bytes += proto.Size(pool)
		}
		return pool
	}
	poolFor(0).Replace = c.replace
	for _, key := range c.endpoints.removed {
		p := poolFor(len(key.String()))
		p.RemovedEndpoints = append(p.RemovedEndpoints, key.String())
	}
	for _, entry := range c.endpoints.changed {
		e := entry.Proto()
		p := poolFor(proto.Size(e))
		p.Endpoints = append(p.Endpoints, e)
	}
	for _, key := range c.asleep.removed {
		p := poolFor(len(key.String()))
		p.RemovedAsleep = append(p.RemovedAsleep, key.String())
	}
	for _, entry := range c.asleep.changed {
		e := entry.Proto()
		p := poolFor(proto.Size(e))
		p.Asleep = append(p.Asleep, e)
	}
}

func (u *update) changeRoutes(c routesChange) {
	routesFor := func(size int) *poolv1.Routes {
		part := u.partFor(size)
		if part.Routes == nil {
			part.Routes = &poolv1.Routes{Complete: c.complete}
		}
		return part.Routes
	}
	routesFor(0).Replace = c.replace
	for _, route := range c.removed {
		r := routesFor(proto.Size(route))
		r.Removed = append(r.Removed, route)
	}
	for _, route := range c.routes {
		r := routesFor(proto.Size(route))
		r.Routes = append(r.Routes, route)
	}
}

// setCheck ends the update with a check. It names as many of the pools as one message holds.
func (u *update) setCheck(id uint64, pools []string) {
	check := &poolv1.Check{Id: id}
	size := 0
	for _, name := range pools {
		if size += len(name) + fieldBytes; size > partBytes {
			break
		}
		check.Pools = append(check.Pools, name)
	}
	u.partFor(proto.Size(check)).Check = check
}
