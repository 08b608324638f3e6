package directorycopy

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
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
		info.Held = uint64(c.brakedApps(name))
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
	unlisted := c.unlistedRegions()
	for _, region := range slices.Sorted(maps.Keys(unlisted)) {
		alarms.Raise(alarm.GlobalLacksRegion, alarm.Args{"region": string(region), "generation": unlisted[region].String()})
	}
	if n := c.missingApps(); n > 0 && len(unlisted) == 0 {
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
