package machineadmin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Current returns the copy of a machine that counts in a node's region, or the zero Machine.
func Current(ctx context.Context, n regionpb.RegionServiceClient, id string) (Machine, error) {
	reply, err := n.GetMachine(ctx, &regionpb.GetMachineRequest{Id: id})
	if i := slices.IndexFunc(reply.GetClaims(), (*regionpb.Machine).GetCurrent); i >= 0 {
		return FromProto(reply.GetClaims()[i]), nil
	}
	if status.Code(err) == codes.NotFound {
		return Machine{}, nil
	}
	return Machine{}, err
}

// InheritRoutes gives a new copy the routes of the current one, if both belong to the same app.
// Otherwise the takeover of an app's only machine would leave its routes vacant.
func InheritRoutes(ctx context.Context, n regionpb.RegionServiceClient, next *regionpb.Machine) error {
	old, err := Current(ctx, n, next.GetId())
	if err != nil || old.App != next.GetApp() || len(old.Routes) == 0 {
		return err
	}
	m := FromProto(next)
	m.Routes = old.Routes
	if next.Metadata, err = m.metadataWithTraits(); err != nil {
		return exit.Usagef("the new copy cannot serve the routes of the old one: %v; or replace them with --route", err)
	}
	return nil
}

// RouteFlag returns the flag that gives another copy the machine's routes, after a space. It returns ""
// if there are none.
func (m Machine) RouteFlag() string {
	if len(m.Routes) == 0 {
		return ""
	}
	return strings.TrimPrefix(fleet.Command("--route", strings.Join(m.Routes, ",")), fleet.Command())
}

// PortHint returns advice for a container that has several ports and no label for any, or else "".
// It is no alarm, because the lowest port may be the right one.
func (m Machine) PortHint() string {
	unnamed := func(s Service) bool { return strings.HasPrefix(s.Name, "tcp-") }
	if m.Derived == nil || m.Source != "docker" || !slices.ContainsFunc(m.Services, unnamed) || m.Services[0].Name != "http" {
		return ""
	}
	return fmt.Sprintf("Container %s has several ports, and proxies use the lowest: to choose one, add the label firebreak.port=PORT", m.ID)
}
