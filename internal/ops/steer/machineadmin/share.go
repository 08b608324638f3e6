package machineadmin

import (
	"context"

	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// SetShare limits each of a node's machines to a percentage of its region's traffic. 100 removes the limit.
//
// A name may be that of a container which is created but not started: the share then holds from its first
// request. Write such a name as OfContainer returns it, so that no later container of that name gets the share.
func SetShare(ctx context.Context, node regionpb.RegionServiceClient, names []string, percent float64) error {
	_, err := node.ShareMachines(ctx, &regionpb.ShareMachinesRequest{Ids: names, Percent: percent, BeforeStart: true})
	return err
}

// containerInstance is how many characters of a container's id are its machine's trait instance.
const containerInstance = 12

// OfContainer returns the name for SetShare that stands only for the container with this id.
func OfContainer(name, id string) string { return name + "@" + id[:min(len(id), containerInstance)] }
