package adminport

import (
	"context"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/serve/killswitch"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

// Info describes a process.
type Info struct {
	Version, Role, Fleet, Cluster, Node string
	Started                             time.Time

	Registry *prometheus.Registry // included in the debug archive; nil for none
	Files    func() []DebugFile   // returns further files for the debug archive; nil for none
}

// Service implements AdminService for every role. Safe for concurrent use.
type Service struct {
	adminv1.UnimplementedAdminServiceServer

	info    Info
	control *killswitch.Control
	shards  func() []Shard
	evict   Evict // nil except on region nodes
}

// NewService returns the service of a process with the given kill switches.
func NewService(info Info, switches *killswitch.Control) *Service {
	return &Service{info: info, control: switches, shards: func() []Shard { return nil }}
}

// Info implements the service.
func (s *Service) Info(context.Context, *adminv1.InfoRequest) (*adminv1.InfoResponse, error) {
	return &adminv1.InfoResponse{
		Version: s.info.Version, Role: s.info.Role, Fleet: s.info.Fleet, Cluster: s.info.Cluster, Node: s.info.Node,
		StartedUnixMs: s.info.Started.UnixMilli(), Pid: int64(os.Getpid()),
	}, nil
}

// Switches implements the service. It returns the switches in force. If the
// last change of the control file is not in force, it also returns the reason.
func (s *Service) Switches(context.Context, *adminv1.SwitchesRequest) (*adminv1.SwitchesResponse, error) {
	st := s.control.State()
	return &adminv1.SwitchesResponse{FreezeEgress: st.FreezeEgress, DenyNode: st.Switches.DenyNode, Source: st.Source, Error: st.Error}, nil
}
