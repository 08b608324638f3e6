package table

import (
	"fmt"
	"math"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/jsoncolumn"
)

// These are the states of a worker.
const (
	WorkerActive   = "active"
	WorkerDraining = "draining"
)

// Service is a port that a machine serves. The tags define the JSON in the column
// services.
type Service struct {
	Name     string `json:"name,omitempty"`
	Port     uint32 `json:"port"`
	Protocol string `json:"protocol,omitempty"`
}

// Machine is a row of fleet_machines. The region is not part of the row.
type Machine struct {
	Worker    fleet.Worker
	ID        fleet.MachineID
	App       fleet.App
	State     claim.State
	Why       claim.EndReason
	Services  []Service
	Addresses []string
	Image     string
	Resources string // JSON object or empty
	Metadata  string // JSON object or empty
	Epoch     uint64
	MovedTo   string // region/worker; empty unless the machine is to move to another region

	DestroyedAt int64 // Unix milliseconds, in the column grant; zero if that is unknown or the machine was not destroyed
}

// Claim returns the fields that package claim uses.
func (m Machine) Claim(region fleet.Region) claim.Row {
	return claim.Row{
		Location: claim.Location{Region: region, Worker: m.Worker},
		ID:       m.ID, App: m.App, State: m.State, EndReason: m.Why, Epoch: m.Epoch, MovedTo: m.MovedTo,
	}
}

// Row encodes the row for the store.
func (m Machine) Row() store.Row {
	return store.Row{
		record.Of(string(m.Worker)), record.Of(string(m.ID)),
		record.Of(string(m.App)), record.Of(m.State.String()), record.Of(m.Why.String()),
		encodeList(m.Services), encodeList(m.Addresses),
		record.Of(m.Image), encodeObject(m.Resources), encodeObject(m.Metadata),
		encodeUint(m.Epoch), record.Of(m.DestroyedAt), record.Of(m.MovedTo),
	}
}

// ClaimOf decodes only the fields that package claim uses. It is cheap, because it does
// not parse the JSON lists.
func ClaimOf(region fleet.Region, r store.Row) (claim.Row, error) {
	if len(r) != 13 {
		return claim.Row{}, fmt.Errorf("table %s: row has %d values, want 13", Machines, len(r))
	}
	return claim.Row{
		Location: claim.Location{Region: region, Worker: fleet.Worker(r[0].Data)}, ID: fleet.MachineID(r[1].Data), App: fleet.App(r[2].Data),
		State: claim.ParseState(r[3].Data), EndReason: claim.ParseEndReason(r[4].Data), Epoch: decodeUint(r[10]), MovedTo: r[12].Data,
	}, nil
}

// MetadataOf returns the metadata in a row that ClaimOf accepts.
func MetadataOf(r store.Row) string { return decodeObject(r[9]) }

// MachineOf decodes a row of fleet_machines. Invalid values, written by another version
// or forged, are decoded so that the machine gets no traffic, but its row is still
// shown.
func MachineOf(r store.Row) (Machine, error) { return ReuseMachine(&Machine{}, r) }

// ReuseMachine is MachineOf, but may overwrite the services and addresses of spare.
func ReuseMachine(spare *Machine, r store.Row) (Machine, error) {
	c, err := ClaimOf("", r)
	if err != nil {
		return Machine{}, err
	}
	m := Machine{
		Worker: c.Location.Worker, ID: c.ID, App: c.App, State: c.State, Why: c.EndReason,
		Image: r[7].Data, Resources: decodeObject(r[8]), Metadata: MetadataOf(r), Epoch: c.Epoch, MovedTo: c.MovedTo, DestroyedAt: r[11].Int,
	}
	m.Services, _ = decodeList(spare.Services, r[5].Data, cutService)
	var ok bool
	if m.Addresses, ok = decodeList(spare.Addresses, r[6].Data, cutString); !ok {
		m.Addresses = []string{r[6].Data} // an invalid address; the list of reasons for no traffic names it
	}
	return m, nil
}

// HealthRow is a row of fleet_health.
type HealthRow struct {
	Worker fleet.Worker
	ID     fleet.MachineID
	Status claim.Health
	Since  int64 // Unix milliseconds
}

// Row encodes the row for the store.
func (h HealthRow) Row() store.Row {
	return store.Row{record.Of(string(h.Worker)), record.Of(string(h.ID)), record.Of(h.Status.String()), record.Of(h.Since)}
}

// HealthOf reads a row of fleet_health.
func HealthOf(r store.Row) (HealthRow, error) {
	if len(r) != 4 {
		return HealthRow{}, fmt.Errorf("table %s: row has %d values, want 4", Health, len(r))
	}
	return HealthRow{fleet.Worker(r[0].Data), fleet.MachineID(r[1].Data), claim.ParseHealth(r[2].Data), r[3].Int}, nil
}

// Worker is a row of fleet_workers.
type Worker struct {
	Worker    fleet.Worker
	Locality  string
	Addresses []string
	Capacity  string // JSON object or empty
	State     string
	Gateway   string // host:port of its gRPC service; empty if the node is no gateway
}

// Draining reports whether the worker is being drained. Readers list its machines last.
func (w Worker) Draining() bool { return w.State == WorkerDraining }

// Row encodes the row for the store.
func (w Worker) Row() store.Row {
	return store.Row{
		record.Of(string(w.Worker)), record.Of(w.Locality), encodeList(w.Addresses),
		encodeObject(w.Capacity), record.Of(w.State), record.Of(w.Gateway),
	}
}

// WorkerOf reads a row of fleet_workers.
func WorkerOf(r store.Row) (Worker, error) {
	if len(r) != 6 {
		return Worker{}, fmt.Errorf("table %s: row has %d values, want 6", Workers, len(r))
	}
	w := Worker{Worker: fleet.Worker(r[0].Data), Locality: r[1].Data, Capacity: decodeObject(r[3]), State: r[4].Data, Gateway: r[5].Data}
	w.Addresses, _ = decodeList(nil, r[2].Data, cutString)
	return w, nil
}

// ProbeOf reads a row of fleet_probe. The time is in Unix milliseconds, and 0 for an invalid row.
func ProbeOf(r store.Row) (_ fleet.Worker, at int64) {
	if len(r) != 2 {
		return "", 0
	}
	return fleet.Worker(r[0].Data), r[1].Int
}

func encodeObject(object string) record.Value { return record.Of(jsoncolumn.Encode(object)) }

func decodeObject(v record.Value) string { return jsoncolumn.Decode(v.Data) }

// encodeUint stores n, limited to the largest integer of SQLite.
func encodeUint(n uint64) record.Value { return record.Of(int64(min(n, math.MaxInt64))) }

func decodeUint(v record.Value) uint64 { return uint64(max(v.Int, 0)) }
