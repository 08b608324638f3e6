// Package bulkremoval remembers two events for alarms: the last full list of this worker's
// daemon was refused, or one call ended most of the worker's machines. The second survives
// restarts. The ended machines are kept in a file, from which an operator can publish them
// again.
package bulkremoval

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/google/renameio/v2"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/region/internal/machines/ledger"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Index is the part of the node's index that a Recorder uses.
type Index interface {
	Workers() []table.Worker
	MachineRows(id fleet.MachineID) []claim.Row
	AwakeOf(w fleet.Worker) int
}

// Config configures a Recorder. All fields are required.
type Config struct {
	Self   claim.Location
	Data   string // the node's data directory
	Index  Index
	Now    func() time.Time // wall clock
	Logger *slog.Logger
}

// Recorder records what happened to the lists of one worker. Safe for concurrent use.
type Recorder struct {
	// Set by Open, then constant.
	cfg          Config
	path         string // file with the last bulk removal, as JSON
	machinesFile string // file with the ended machines, one JSON object a line

	saving sync.Mutex // held while the files are written; taken before mu

	mu          sync.Mutex // guards the fields below
	refusedList error      // error of the last full list; nil if it was accepted
	last        bulkRemoval
}

// bulkRemoval describes a call that ended most machines of this worker; the zero value
// means none.
type bulkRemoval struct {
	At           time.Time `json:"at"`
	Ended        int       `json:"ended"`
	Total        int       `json:"of"` // machines that the worker had before
	By           string    `json:"by"`
	CanRepublish bool      `json:"again"` // machinesFile has the ended machines
}

// An alarm shows a bulk removal for bulkRemovalShownFor. The history of changes keeps it
// longer.
const bulkRemovalShownFor = time.Hour

const maxFileBytes = 1 << 20

// Open reads the last bulk removal. If its file is unreadable, Open logs that and assumes none.
func Open(cfg Config) *Recorder {
	r := &Recorder{
		cfg: cfg, path: filepath.Join(cfg.Data, "ended.json"), machinesFile: filepath.Join(cfg.Data, "ended.ndjson"),
	}
	if abs, err := filepath.Abs(r.machinesFile); err == nil {
		r.machinesFile = abs // an alarm names this path
	}
	var err error
	if r.last, err = statefile.ReadJSON[bulkRemoval](r.path, maxFileBytes); err != nil {
		cfg.Logger.Warn("cannot read the record of the last call that withdrew most of this worker's machines", "err", err)
	}
	return r
}

// ListAccepted is called when a full list was accepted. `confirmed` is set if a
// person confirmed the existing rows instead of sending a list.
func (r *Recorder) ListAccepted(confirmed bool) {
	r.mu.Lock()
	r.refusedList = nil
	over := confirmed && r.last != (bulkRemoval{})
	r.mu.Unlock()
	if over {
		r.saving.Lock()
		defer r.saving.Unlock()
		r.save(bulkRemoval{})
	}
}

// ListRefused is called with the error of a full list that was refused.
func (r *Recorder) ListRefused(why error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refusedList = why
}

// BulkRemoved is called after one call ended most of the worker's machines. `by` describes
// the caller. It ignores a worker that drains, which is meant to end its machines.
func (r *Recorder) BulkRemoved(by string, loss ledger.BulkRemoval) {
	drains := func(w table.Worker) bool { return w.Worker == r.cfg.Self.Worker && w.Draining() }
	if slices.ContainsFunc(r.cfg.Index.Workers(), drains) {
		return
	}
	r.saving.Lock()
	defer r.saving.Unlock()
	before := r.current()
	removal := bulkRemoval{At: r.cfg.Now(), Ended: len(loss.Ended), Total: max(loss.Total, before.Total), By: by}
	rows, err := encodeMachines(loss.Ended)
	if before.CanRepublish && err == nil {
		var away []byte
		away, err = r.stillEnded(loss.Ended)
		removal.Ended += bytes.Count(away, []byte("\n"))
		rows = append(away, rows...)
	}
	r.setLast(removal) // before the files are written, in case the disk hangs
	if err == nil {
		err = renameio.WriteFile(r.machinesFile, rows, 0o600)
	}
	sourced := func(m table.Machine) bool { return trait.Of(m.Metadata).Source != "" }
	removal.CanRepublish = err == nil && !slices.ContainsFunc(loss.Ended, sourced) // their daemon would end them again
	if err != nil {
		r.cfg.Logger.Error("cannot save the list of withdrawn machines", "err", err)
	}
	r.save(removal)
	r.cfg.Logger.Warn("one call withdrew most machines of this worker", "ended", len(loss.Ended), "of", loss.Total, "by", by)
}

// stillEnded returns the lines of machinesFile for machines that an earlier call ended
// and that do not run again. It omits the machines in `now`, which are sorted by id and
// are written anew.
func (r *Recorder) stillEnded(now []table.Machine) (out []byte, err error) {
	rows, err := os.ReadFile(r.machinesFile)
	for row := range bytes.Lines(rows) {
		var m struct{ ID fleet.MachineID }
		if err := json.Unmarshal(row, &m); err != nil {
			return nil, err
		}
		_, again := slices.BinarySearchFunc(now, m.ID, func(m table.Machine, id fleet.MachineID) int {
			return cmp.Compare(m.ID, id)
		})
		back := slices.ContainsFunc(r.cfg.Index.MachineRows(m.ID), func(other claim.Row) bool {
			return other.Location.Worker == r.cfg.Self.Worker && other.IsClaim()
		})
		if !again && !back {
			out = append(out, row...)
		}
	}
	return out, err
}

func (r *Recorder) setLast(removal bulkRemoval) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = removal
}

// save stores a bulk removal in memory and in its file.
func (r *Recorder) save(removal bulkRemoval) {
	r.setLast(removal)
	b, err := json.Marshal(removal)
	if err == nil {
		err = renameio.WriteFile(r.path, b, 0o600)
	}
	if err != nil {
		r.cfg.Logger.Error("cannot save the record of a call that withdrew most of this worker's machines", "err", err)
	}
}

// machineLine is a machine in the JSON format that `firebreak machine publish` reads.
type machineLine struct {
	ID        fleet.MachineID `json:"id"`
	App       fleet.App       `json:"app"`
	State     string          `json:"state"`
	Services  []table.Service `json:"services,omitempty"`
	Addresses []string        `json:"addresses,omitempty"`
	Image     string          `json:"image,omitempty"`
	Resources json.RawMessage `json:"resources,omitempty"`
	Metadata  json.RawMessage `json:"metadata,omitempty"`
}

func encodeMachines(machines []table.Machine) ([]byte, error) {
	var out bytes.Buffer
	to := json.NewEncoder(&out)
	to.SetEscapeHTML(false) // keep the users' JSON objects unchanged
	for _, m := range machines {
		err := to.Encode(machineLine{
			m.ID, m.App, m.State.String(), m.Services, m.Addresses, m.Image,
			json.RawMessage(m.Resources), json.RawMessage(m.Metadata),
		})
		if err != nil {
			return nil, fmt.Errorf("machine %q: %w", m.ID, err)
		}
	}
	return out.Bytes(), nil
}

// current returns the last bulk removal, or zero if it is over: after an hour, after a
// person confirmed it, or once the worker has about as many machines as before.
func (r *Recorder) current() bulkRemoval {
	r.mu.Lock()
	removal := r.last
	r.mu.Unlock()
	if removal.Ended == 0 || r.cfg.Now().Sub(removal.At) > bulkRemovalShownFor ||
		!fleet.IsBulkRemoval(removal.Total-r.cfg.Index.AwakeOf(r.cfg.Self.Worker), removal.Total) {
		return bulkRemoval{}
	}
	return removal
}

// Ended returns the number of machines of the current bulk removal; 0 if there is none.
func (r *Recorder) Ended() int { return r.current().Ended }

// Alarms returns the alarms about the last bulk removal and the last refused list.
func (r *Recorder) Alarms() (out alarm.Findings) {
	r.mu.Lock()
	refused := r.refusedList
	r.mu.Unlock()
	raise := func(cause alarm.Cause, args alarm.Args) {
		args["region"], args["worker"] = string(r.cfg.Self.Region), string(r.cfg.Self.Worker)
		out.Raise(cause, args)
	}
	if refused != nil {
		raise(describeRefusal(refused))
	}
	if removal := r.current(); removal.Ended > 0 {
		args := alarm.Args{
			"count": strconv.Itoa(removal.Ended), "total": strconv.Itoa(removal.Total),
			"date": removal.At.UTC().Format("January 2 at 15:04 UTC"), "call": removal.By,
		}
		if removal.CanRepublish {
			args["file"] = r.machinesFile
		}
		raise(alarm.MachinesEnded, args)
	}
	return out
}

// describeRefusal returns the alarm for the error of a full list.
func describeRefusal(err error) (alarm.Cause, alarm.Args) {
	if e, ok := errors.AsType[*ledger.ShrinkError](err); ok {
		return alarm.ListShrinks, alarm.Args{"count": strconv.Itoa(e.Ends), "total": strconv.Itoa(e.Claims)}
	}
	if e, ok := errors.AsType[*ledger.LostAddressError](err); ok {
		return alarm.ListLacksAddresses, alarm.Args{"machines": alarm.NameFew("machine", slices.Values(e.IDs))}
	}
	return alarm.ListInvalid, alarm.Args{"detail": fmt.Sprintf("%.600s", status.Convert(err).Message())}
}
