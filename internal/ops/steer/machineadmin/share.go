package machineadmin

import (
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// SetShare limits each of a node's machines to a percentage of its region's traffic. 100 removes the limit.
//
// A name may be that of a container which is created but not started: the share then holds from its first
// request. Write such a name as OfContainer returns it, so that no later container of that name gets the share.
func SetShare(ctx context.Context, node regionpb.RegionServiceClient, names []string, percent float64) error {
	_, err := shareMachines(ctx, node, &regionpb.ShareMachinesRequest{Ids: names, Percent: percent, BeforeStart: true})
	return err
}

// containerInstance is how many characters of a container's id are its machine's trait instance.
const containerInstance = 12

// OfContainer returns the name for SetShare that stands only for the container with this id.
func OfContainer(name, id string) string { return name + "@" + id[:min(len(id), containerInstance)] }

var errNoShares = errors.New("the node's release cannot keep a share: upgrade Firebreak on that worker, and restart its node")

func shareMachines(ctx context.Context, node regionpb.RegionServiceClient, req *regionpb.ShareMachinesRequest) (*regionpb.ShareMachinesResponse, error) {
	reply, err := node.ShareMachines(ctx, req)
	if status.Code(err) == codes.Unimplemented {
		return nil, errNoShares
	}
	return reply, err
}

// Shared is the answer of machine share.
type Shared struct {
	Change
	Share float64 `json:"share"` // in percent
}

// Share is SetShare for published machines. It finds their nodes as SetDrained does.
func Share(ctx context.Context, c *client.Client, ids []string, percent float64) (Shared, error) {
	out := Shared{Change: newChange(), Share: percent}
	err := out.ask(ctx, c, ids, ownerCall{
		limits:  percent < trait.FullShare,
		explain: func(err error, owner client.Endpoint) error { return explainSilent(err, owner, "shares") },
		request: func(ids []string) client.Call {
			return func(ctx context.Context, conn *client.Conn) error {
				reply, err := shareMachines(ctx, conn.Region(), &regionpb.ShareMachinesRequest{Ids: ids, Percent: percent})
				if err != nil {
					return client.NotFound(err)
				}
				out.add(reply.GetIds(), reply.GetWritten())
				return nil
			}
		},
	})
	return out, err
}

// FullShareCommand returns the command that removes the shares of machines.
func FullShareCommand(ids ...string) string {
	args := []string{"machine", "share", "100%"}
	if slices.ContainsFunc(ids, func(id string) bool { return strings.HasPrefix(id, "-") }) {
		args = append(args, "--")
	}
	return fleet.Command(append(args, ids...)...)
}

// shareOf returns the share that limits a machine, or will once it is published again. Zero means none.
func shareOf(m *regionpb.Machine) float64 {
	if m.GetWhy() == regionpb.EndWhy_END_WHY_DESTROYED {
		return 0
	}
	return trait.ForTraffic(m.GetMetadata()).MaxShare()
}
