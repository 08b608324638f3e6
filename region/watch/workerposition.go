package watch

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// workerPosition returns how far this node has received a worker's writes. Pods have no position, because
// any replica may have written them.
func (h *Hub) workerPosition(w fleet.Worker) claim.Position {
	if w == trait.SharedWorker {
		return claim.Position{}
	}
	return positionOf(h.cfg.Store.At(record.Node(w)))
}

func positionOf(at record.Position) claim.Position {
	return claim.Position{Boot: at.Incarnation.Boot, Sequence: uint64(at.Sequence)}
}

// withPosition adds the worker's position to an event about a machine, if the client wants it.
func (s *session) withPosition(ev *regionv1.WatchResponse, a machineAnswer) *regionv1.WatchResponse {
	if s.wantsPositions {
		ev.WorkerPosition = a.position.Proto()
	}
	return ev
}

// sentPositions returns the positions up to which the client has been sent every change. It returns nil
// while changes wait to be sent.
func (s *session) sentPositions(ctx context.Context) ([]*clusterv1.Point, error) {
	if !s.wantsPositions {
		return nil, nil
	}
	have := s.Hub.cfg.Store.Received()
	if err := s.Hub.CatchUp(ctx); err != nil {
		return nil, err
	}
	if err := s.sendList(runningApps); err != nil { // the positions say that the client knows of every app
		return nil, err
	}
	s.collectDirty()
	if len(s.pending) > 0 || s.backlog.Len() > 0 || len(s.pacer.line) > 0 {
		return nil, nil
	}
	var points []*clusterv1.Point
	for node, at := range have.Nodes {
		if p := positionOf(at).Proto(); p != nil && node != "" {
			p.Node = string(node)
			points = append(points, p)
		}
	}
	return points, nil
}
