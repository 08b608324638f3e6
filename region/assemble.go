package region

import (
	"cmp"
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/address"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/actionlog"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
	"github.com/firebreak-dev/firebreak/internal/serve/finding"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/region/evict"
	"github.com/firebreak-dev/firebreak/region/handover/driver"
	"github.com/firebreak-dev/firebreak/region/internal/api/barrier"
	"github.com/firebreak-dev/firebreak/region/internal/api/edgequery"
	"github.com/firebreak-dev/firebreak/region/internal/api/machinequery"
	"github.com/firebreak-dev/firebreak/region/internal/api/status"
	"github.com/firebreak-dev/firebreak/region/internal/apps/outage"
	"github.com/firebreak-dev/firebreak/region/internal/apps/recorder"
	"github.com/firebreak-dev/firebreak/region/internal/machines/bulkremoval"
	"github.com/firebreak-dev/firebreak/region/internal/machines/daemon"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/internal/machines/reconciliation"
	"github.com/firebreak-dev/firebreak/region/internal/machines/replicaset"
	"github.com/firebreak-dev/firebreak/region/internal/machines/standin"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/clock"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/lagprobe"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/member"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/readiness"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/unwritable"
	"github.com/firebreak-dev/firebreak/region/reseed"
	"github.com/firebreak-dev/firebreak/region/table"
)

// assemble creates the parts between the engine and the listeners, and then the servers.
func (n *Node) assemble(start *reseed.Start) error {
	cfg := n.cfg
	if err := n.openNewcomer(); err != nil {
		return err
	}
	n.probes = lagprobe.New(lagprobe.Config{
		Self: cfg.Node, Started: n.started, Store: n.db, Before: n.markRestored, Logger: n.log, Metrics: cfg.Registry,
		Expired: func(host record.Node) bool { return n.expiry.Expired(host) },
	})
	actions := actionlog.Open(actionlog.Config{
		Dir: cfg.Data, Region: string(cfg.Region), Node: string(cfg.Node), Logger: n.log,
	})
	if err := n.openFacts(actions); err != nil {
		return err
	}
	if err := n.openHub(); err != nil {
		return err
	}
	if err := n.openReconciliation(); err != nil {
		return err
	}
	n.bulkRemovals = bulkremoval.Open(bulkremoval.Config{
		Self: cfg.self(), Data: cfg.Data, Index: n.hub, Now: cfg.Now, Logger: n.log,
	})
	if err := n.openRunner(); err != nil {
		return err
	}

	n.peers = &peer.Client{Mesh: n.mesh, Runner: n.runner, Store: n.db}
	statuses := &status.Peers{Self: cfg.self(), Mesh: n.mesh}
	n.openExpiry()
	n.assembleMembership(start, statuses)
	rows, err := n.assembleLedger()
	if err != nil {
		return err
	}
	n.openUnwritable(rows)
	reader := &machinequery.Reader{Region: cfg.Region, Worker: cfg.Node, Boot: cfg.Boot, Store: n.db, Index: n.hub}
	n.standIn = standin.New(standin.Config{
		Self: cfg.Node, Ledger: rows, Machines: reader.Machines,
		IsSilent: n.daemons.IsSilent, OnWrite: n.handovers.AskForList, Logger: n.log,
	})
	n.assembleAppMonitors(reader)
	clocks := &clock.Peers{Mesh: n.mesh, Now: cfg.Now, Frozen: n.control.FreezeEgress}
	n.clock = clock.New(clock.Config{Now: cfg.Now, Ask: clocks.Ask, Logger: n.log, Metrics: cfg.Registry})
	n.roster = n.newRoster()
	if err := n.assembleReporter(); err != nil {
		return err
	}
	if err := n.assembleCheckpoints(); err != nil {
		return err
	}
	if err := n.assembleStatus(statuses); err != nil {
		return err
	}

	waits := &barrier.Barrier{Self: record.Node(cfg.Node), Store: n.db, Mesh: n.mesh, Members: n.members.List}
	edges := edgequery.NewRelay(n.mesh)
	n.evictor = n.newEvictor(clocks)
	n.handler = peer.NewHandler(peer.HandlerConfig{
		Runner: n.runner,
		Answers: map[byte]peer.Answer{
			peer.WaitTag:       waits.Answer,
			peer.ClockTag:      clocks.Answer,
			peer.ConnectedTag:  n.evictor.Answer,
			peer.StatusTag:     n.status.Answer,
			peer.RunsTag:       n.handovers.Answer,
			peer.ContactTag:    n.expiry.AnswerContact,
			peer.UnwritableTag: n.unwritable.Answer,
			peer.SilenceTag:    n.expiry.AnswerSilence,
			peer.EdgesTag:      edges.Answer,
		},
		Observers: []func(mesh.Peer, bool){n.probes.PeerChanged, n.expiry.PeerChanged, n.members.PeerChanged, n.unwritable.PeerChanged, n.facts.Peers.Changed},
		Metrics:   cfg.Registry,
	})
	service := n.newAPI(rows, reader, waits, edges)
	n.assembleGRPC(service, n.evictor, actions)
	if err := n.openHTTP(service, actions); err != nil {
		return err
	}
	if err := n.openPostgres(); err != nil {
		return err
	}
	return n.openAdmin()
}

// assembleAppMonitors creates the parts that follow the health of each app.
func (n *Node) assembleAppMonitors(reader *machinequery.Reader) {
	cfg := n.cfg
	n.outages = outage.New(outage.Config{
		Region: cfg.Region, Index: n.hub, Machines: reader.Machines, Now: cfg.Now, AlarmsEarlier: cfg.AlarmsEarlier,
	})
	n.recorder = recorder.New(recorder.Config{
		Data: cfg.Data, Index: n.hub, Machines: reader.Machines, IsGateway: n.gateway.Load, Readiness: n.readiness,
		Now: cfg.Now, Logger: n.log, AlarmsEarlier: cfg.AlarmsEarlier,
	})
}

func (n *Node) openFacts(actions *actionlog.Journal) (err error) {
	databases := []facts.Database{probedDatabase{n.db, n.probes}}
	n.facts, err = facts.New(facts.Config{
		Identity: n.cfg.Identity, Data: n.cfg.Data,
		Address: cmp.Or(n.cfg.GRPCAdvertise, n.cfg.GRPC), Gossip: n.mesh.Addr,
		Duplicates: finding.Duplicates(n.mesh),
		Databases:  func() []facts.Database { return databases }, Actions: actions.Latest,
		Logger: n.log, Metrics: n.cfg.Registry,
	})
	return err
}

func (n *Node) openUnwritable(rows *ledger.Ledger) {
	n.unwritable = unwritable.Open(unwritable.Config{
		Self: n.cfg.Node, Data: n.cfg.Data, Mesh: n.mesh, Ledger: rows, Index: n.hub,
		Disk: n.facts.Disk, TestDisk: n.facts.TestDisk, Refused: n.db.WriteError, Connected: n.members.Connected,
		Behind: func() bool { return n.runner.Stats().MostBehind() > 0 },
		OnChange: func() {
			n.members.Wake()
			n.coverageChanged.Fire()
		},
		Logger: n.log,
	})
}

// probedDatabase is the node's database. Its probe also finds failures that are not the disk's,
// such as a lock that another program holds.
type probedDatabase struct {
	*sqlite.DB
	probes *lagprobe.Prober
}

// WriteError implements [facts.Database].
func (d probedDatabase) WriteError() error { return cmp.Or(d.DB.WriteError(), d.probes.WriteError()) }

func (n *Node) openReconciliation() (err error) {
	n.reconciliation, err = reconciliation.Open(reconciliation.Config{
		Self: n.cfg.self(), Data: n.cfg.Data, Store: n.db, Index: n.hub,
		OnChange: func() {
			n.coverageChanged.Fire() // watches tell the daemon that it must reconcile
			n.instructionsChanged.Fire()
		},
		OnReturned: func(ctx context.Context) {
			n.endEarlierBoots(ctx)
			n.standIn.Changed()
			n.replicaState.Changed()
		},
		OnRestore: n.hub.NoteRestore,
		OnListed:  func() { n.handovers.DaemonChanged() },
		Logger:    n.log, Metrics: n.cfg.Registry,
	})
	return err
}

// assembleMembership creates the parts that judge this node's place in its region.
func (n *Node) assembleMembership(start *reseed.Start, statuses *status.Peers) {
	cfg := n.cfg
	source := &readiness.Replica{
		Self: record.Node(cfg.Node), Started: n.started, Store: n.db, Index: n.hub,
		Peers: n.mesh.Peers, Workers: n.hub.Workers, Survey: n.peers.Survey, OwnSeed: n.ownSeed, Expiry: n.expiry,
	}
	n.members = member.New(member.Config{
		Self: cfg.Node, Started: n.started, Store: n.db, Index: n.hub, Peers: n.mesh.Peers, Known: source.All,
		Expired: n.expiry.Expired, Retired: n.expiry.Retired,
		LockedOut:  func(w fleet.Worker) bool { return cfg.Identity.IsLockedOut(string(cfg.Region), string(w)) },
		Unwritable: func() []fleet.Worker { return n.unwritable.Workers() },
		Behind:     func() map[record.Node]uint64 { return n.runner.Stats().Behind },
		Tick:       n.probes.Tick, Logger: n.log, Metrics: cfg.Registry,
	})
	n.reseeder = reseed.New(reseed.Config{
		Fleet: cfg.Fleet, Cluster: cfg.cluster(), Self: cfg.self(), Address: n.grpcAddress(), Boot: cfg.Boot,
		Database: cfg.dbPath(), Tables: n.db.Tables, Restore: cfg.Restore,
		Listed: n.reconciliation.DaemonHasListed, Statuses: statuses.OfAll,
		Connected: n.members.ConnectedCount, LaterGeneration: n.mesh.LaterGeneration, Blank: n.isBlank,
		Now: cfg.Now, Logger: n.log,
	}, start)
	n.readiness = readiness.New(readiness.Config{
		Region: cfg.Region, Gateway: cfg.Gateway, Seedless: len(cfg.Seeds) == 0, Reseeded: start.Unsettled(),
		Newcomer: n.newcomer, Started: n.started, AlarmsEarlier: cfg.AlarmsEarlier,
		Source: source, Connected: n.members.Connected, Slowdown: n.mesh.Slowdown, Unsettled: n.unsettledReason,
		Lags:          func() bool { return n.unwritable.Lags() },
		SchemaPending: n.schemaFiles.Pending, LastKnownCurrent: n.probes.LastKnownCurrent,
		OnChange: n.coverageChanged.Fire, Logger: n.log, Metrics: cfg.Registry,
	})
}

// assembleLedger creates the ledger and the other parts that write the worker's rows or
// instruct its daemon.
func (n *Node) assembleLedger() (*ledger.Ledger, error) {
	cfg := n.cfg
	rows, err := ledger.New(ledger.Config{
		Region: cfg.Region, Worker: cfg.Node, Store: n.probes.Store(), Index: n.hub, Peers: n.peers, Boot: cfg.Boot,
		Ready:       func() bool { return n.readiness.IsFit() },
		OnConfirmed: n.reconciliation.Confirm, BeginFullList: n.reconciliation.BeginFullList,
		CopyState:      func(id fleet.MachineID) claim.LocalCopy { return n.handovers.CopyState(id) },
		OnStopRequired: n.instructionsChanged.Fire,

		Restored: n.ownRowsRestored, ReseedBoot: n.reseeder.Boot(),
		OnRewritten: func() { n.handovers.AskForList() },
	})
	if err != nil {
		return nil, err
	}
	n.sweeper = ledger.NewSweeper(ledger.NewRemover(rows), n.log, cfg.Registry)
	n.workerRow = &workerRow{
		locality: cfg.Locality, gateway: n.gatewayAddress, standby: n.isStandby(),
		ledger: rows, failed: n.db.Failed, seed: uint64(n.jitterSeed()), log: n.log,
	}
	n.handovers = driver.New(driver.Config{
		Self: cfg.self(), Started: n.started, AlarmsEarlier: cfg.AlarmsEarlier,
		Index: n.hub, Ledger: rows, Lists: n.reconciliation,
		Mesh: n.mesh, Survey: n.peers.Survey, Received: n.db.At, Changed: &n.instructionsChanged,
	})
	n.ledger = rows
	n.daemons = daemon.New(daemon.Config{
		Self: cfg.self(), AlarmsEarlier: cfg.AlarmsEarlier, Sourced: rows.CountSourced,
		OnChange: func() {
			n.standIn.Changed()
			n.replicaState.Changed()
		},
	})
	n.replicaState = replicaset.NewWriter(replicaset.Config{
		Self: cfg.Node, Index: n.hub, IsCurrent: n.daemons.IsCurrent, AlarmsEarlier: cfg.AlarmsEarlier, Logger: n.log,
		SetWorker: func(ctx context.Context, change func(*table.Worker)) error {
			_, err := rows.SetWorker(ctx, change)
			return err
		},
	})
	return rows, nil
}

// assembleCheckpoints creates the supervisor of checkpoints if a storage is configured.
func (n *Node) assembleCheckpoints() error {
	cfg := n.cfg
	if cfg.CheckpointDir == "" {
		return nil
	}
	to, err := address.Parse(cfg.CheckpointDir)
	if err != nil {
		return fmt.Errorf("checkpoints: %w", err)
	}
	n.checkpoints, err = checkpoint.New(checkpoint.Config{
		To: to, Database: cfg.dbPath(), State: checkpoint.StateDir(cfg.dbPath()), Store: n.db, MaxBytes: int64(cfg.CheckpointMaxMB) * 1e6,
		Command: cfg.CheckpointChild, Drill: cfg.CheckpointDrill, Allow: n.recovery.AllowCheckpoints,
		Logger: n.log, Metrics: cfg.Registry,
	})
	return err
}

func (n *Node) newEvictor(clocks *clock.Peers) *evict.Evictor {
	cfg := n.cfg
	return &evict.Evictor{
		Region: cfg.Region, Self: record.Node(cfg.Node), GRPC: n.grpcAddress(),
		Store: n.db, Mesh: n.mesh, Survey: n.peers.Survey, Workers: n.hub.Workers,
		Connected: n.members.Connected, Responds: clocks.Responds, OwnedRows: n.db.OwnedRows,
		RespondsAt: func(ctx context.Context, node record.Node, address string) bool {
			expect := identity.Named(string(node), identity.SameCluster(cfg.Fleet, cfg.cluster()))
			return rpc.Answers(ctx, cfg.Network, address, cfg.Identity, expect)
		},
		InheritDestroys: n.ledger.InheritDestroys, Logger: n.log,
	}
}
