package directorycopy

import (
	"errors"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// NoRegion is the message of ErrNoRegion.
const NoRegion = "the router knows no region yet"

// ErrNoRegion is the gRPC error for a request that needs a region while the copy has none.
var ErrNoRegion = status.Error(codes.Unavailable, NoRegion)

// NotReady returns why the router cannot answer anything, or nil.
func (c *Copy) NotReady() error {
	if len(c.Names()) == 0 {
		return errors.New(NoRegion)
	}
	return nil
}

// RegionInfos describes the regions, sorted by name.
func (c *Copy) RegionInfos() []*routerv1.RegionInfo {
	var out []*routerv1.RegionInfo
	for _, name := range c.Names() {
		rec, apps := c.Record(name)
		st, ok := c.AppStatus(name, "")
		if !ok {
			continue
		}
		info := st.Orders().Info(string(name))
		info.Locality = rec.Locality
		info.Apps = uint64(apps)
		info.Coverage = st.Part.Proto()
		c.with(name, func(r *directory.Region) { info.Held = uint64(r.BrakedApps()) })
		for _, g := range rec.Gateways {
			info.Gateways = append(info.Gateways, g.Address)
		}
		out = append(out, info)
	}
	return out
}

// Alarms returns alarms about regions and apps that this router knows but the
// global node it follows does not.
func (c *Copy) Alarms() (alarms alarm.Findings) {
	c.each(func(r *directory.Region) {
		if r.Unlisted() {
			alarms.Raise(alarm.GlobalLacksRegion, alarm.Args{"region": string(r.Name()), "generation": r.Generation().String()})
		}
	})
	if n := c.missingApps(); n > 0 && len(alarms) == 0 {
		alarms.Raise(alarm.GlobalLacksApps, alarm.Args{"count": strconv.Itoa(n)})
	}
	return alarms
}

// AgeMS converts a result of Age to milliseconds; a negative d, which means never, becomes -1.
func AgeMS(d time.Duration) int64 {
	if d < 0 {
		return -1
	}
	return d.Milliseconds()
}
