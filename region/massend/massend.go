//go:build ignore

package region

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/google/renameio/v2"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/region/ledger"
	"github.com/firebreak-dev/firebreak/region/table"
)

// massEnds remembers two events for alarms: the last full list of this worker's daemon
// was refused, or one call ended most of the worker's machines. The second survives
// restarts. The ended machines are kept in a file, from which an operator can publish
// them again.
type massEnds struct {
	n            *Node
	path         string // file with the last mass end, as JSON
	machinesFile string // file with the ended machines, one JSON object a line

	saving sync.Mutex // held while the files are written; taken before mu

	mu          sync.Mutex // guards the fields below
	refusedList error      // error of the last full list; nil if it was accepted
	last        massEnd
}

// massEnd describes a call that ended most machines of this worker; the zero value
// means none.
type massEnd struct {
	At           time.Time `json:"at"`
	Ended        int       `json:"ended"`
	Total        int       `json:"of"` // machines that the worker had before
	By           string    `json:"by"`
	CanRepublish bool      `json:"again"` // machinesFile has the ended machines
}

// An alarm shows a mass end for massEndShownFor. The history of changes keeps it
// longer.
const massEndShownFor = time.Hour

func openMassEnds(n *Node) *massEnds {
	l := &massEnds{n: n, path: filepath.Join(n.cfg.Data, "ended.json"), machinesFile: filepath.Join(n.cfg.Data, "ended.ndjson")}
	if abs, err := filepath.Abs(l.machinesFile); err == nil {
		l.machinesFile = abs // an alarm names this path
	}
	b, err := os.ReadFile(l.path)
	if err == nil {
		err = json.Unmarshal(b, &l.last)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.log.Warn("it is not known whether much of this worker has just ended", "err", err)
	}
	return l
}

// ListAccepted implements [api.ListEvents].
func (l *massEnds) ListAccepted(confirmed bool) {
	l.mu.Lock()
	l.refusedList = nil
	over := confirmed && l.last != (massEnd{})
	l.mu.Unlock()
	if over {
		l.saving.Lock()
		defer l.saving.Unlock()
		l.save(massEnd{})
	}
}

// ListRefused implements [api.ListEvents].
func (l *massEnds) ListRefused(why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refusedList = why
}

// MassEnded implements [api.ListEvents]. It ignores a worker that drains, which is
// meant to end its machines.
func (l *massEnds) MassEnded(by string, loss ledger.MassEnd) {
	if slices.ContainsFunc(l.n.hub.Workers(), func(w table.Worker) bool { return w.Worker == l.n.cfg.Node && w.Draining() }) {
		return
	}
	l.saving.Lock()
	defer l.saving.Unlock()
	before := l.current()
	mass := massEnd{At: l.n.cfg.Now(), Ended: len(loss.Ended), Total: max(loss.Total, before.Total), By: by}
	rows, err := encodeMachines(loss.Ended)
	if before.CanRepublish && err == nil {
		var away []byte
		away, err = l.stillEnded(loss.Ended)
		mass.Ended += bytes.Count(away, []byte("\n"))
		rows = append(away, rows...)
	}
	l.setLast(mass) // before the files are written, in case the disk hangs
	if err == nil {
		err = renameio.WriteFile(l.machinesFile, rows, 0o600)
	}
	if mass.CanRepublish = err == nil; err != nil {
		l.n.log.Error("could not write down which machines ended", "err", err)
	}
	l.save(mass)
	l.n.log.Warn("one call ended much of this worker", "ended", len(loss.Ended), "of", loss.Total, "by", by)
}

// stillEnded returns the lines of machinesFile for machines that an earlier call ended
// and that do not run again. It omits the machines in `now`, which are sorted by id and
// are written anew.
func (l *massEnds) stillEnded(now []table.Machine) (out []byte, err error) {
	rows, err := os.ReadFile(l.machinesFile)
	for row := range bytes.Lines(rows) {
		var m struct{ ID fleet.MachineID }
		if err := json.Unmarshal(row, &m); err != nil {
			return nil, err
		}
		_, again := slices.BinarySearchFunc(now, m.ID, func(m table.Machine, id fleet.MachineID) int { return cmp.Compare(m.ID, id) })
		back := slices.ContainsFunc(l.n.hub.MachineRows(m.ID), func(r claim.Row) bool { return r.Location.Worker == l.n.cfg.Node && r.IsClaim() })
		if !again && !back {
			out = append(out, row...)
		}
	}
	return out, err
}

func (l *massEnds) setLast(mass massEnd) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last = mass
}

// save stores a mass end in memory and in its file.
func (l *massEnds) save(mass massEnd) {
	l.setLast(mass)
	b, err := json.Marshal(mass)
	if err == nil {
		err = renameio.WriteFile(l.path, b, 0o600)
	}
	if err != nil {
		l.n.log.Error("could not write down that much of this worker ended", "err", err)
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
		err := to.Encode(machineLine{m.ID, m.App, m.State.String(), m.Services, m.Addresses, m.Image, json.RawMessage(m.Resources), json.RawMessage(m.Metadata)})
		if err != nil {
			return nil, fmt.Errorf("machine %q: %w", m.ID, err)
		}
	}
	return out.Bytes(), nil
}

// current returns the last mass end, or zero if it is over: after an hour, after a
// person confirmed it, or once the worker has about as many machines as before.
func (l *massEnds) current() massEnd {
	l.mu.Lock()
	mass := l.last
	l.mu.Unlock()
	if mass.Ended == 0 || l.n.cfg.Now().Sub(mass.At) > massEndShownFor || !ledger.IsMassEnd(mass.Total-l.n.hub.ClaimsOf(l.n.cfg.Node), mass.Total) {
		return massEnd{}
	}
	return mass
}

// alarms returns the alarms about the last mass end and the last refused list.
func (l *massEnds) alarms() (out trouble.Alarms) {
	l.mu.Lock()
	refused := l.refusedList
	l.mu.Unlock()
	if refused != nil {
		cause, args := describeRefusal(refused)
		out.Raise(cause, l.n.workerArgs(args))
	}
	if mass := l.current(); mass.Ended > 0 {
		args := trouble.Args{"count": strconv.Itoa(mass.Ended), "total": strconv.Itoa(mass.Total), "date": mass.At.UTC().Format("January 2 at 15:04 UTC"), "call": mass.By}
		if mass.CanRepublish {
			args["file"] = l.machinesFile
		}
		out.Raise(trouble.MachinesEnded, l.n.workerArgs(args))
	}
	return out
}

// describeRefusal returns the alarm for the error of a full list.
func describeRefusal(err error) (trouble.Cause, trouble.Args) {
	if e, ok := errors.AsType[*ledger.ShrinkError](err); ok {
		return trouble.ListShrinks, trouble.Args{"count": strconv.Itoa(e.Ends), "total": strconv.Itoa(e.Claims)}
	}
	if e, ok := errors.AsType[*ledger.LostAddressError](err); ok {
		return trouble.ListLacksAddresses, trouble.Args{"machines": trouble.NameFew("machine", slices.Values(e.IDs))}
	}
	return trouble.ListInvalid, trouble.Args{"detail": fmt.Sprintf("%.600s", status.Convert(err).Message())}
}
