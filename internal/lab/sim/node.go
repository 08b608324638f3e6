package sim

import (
	"errors"
	"hash/fnv"
	"net/netip"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	"github.com/firebreak-dev/firebreak/region/report"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Node is a region node of a Stage, with its worker. A node that is down, may not write yet or
// has a full disk refuses writes; the methods that write then report false.
type Node struct {
	*kernel.Process
	proc    *process
	decoded map[[2]string]decoded // by worker and id; saves decoding the JSON of unchanged rows
}

type decoded struct {
	row     store.Row
	machine table.Machine
}

// Boot starts the node if it is down.
func (n *Node) Boot() { n.proc.start() }

// Crash ends the node like a power failure.
func (n *Node) Crash() { n.proc.crash() }

// Copy takes a copy of the node's disk, for [Stage.Reseed].
func (n *Node) Copy() { n.proc.takeImages() }

// SetFull makes the disk refuse every write, or accept writes again.
func (n *Node) SetFull(full bool) { n.proc.full = full }

// Refused returns the number of writes that the full disk has refused.
func (n *Node) Refused() int { return n.proc.refused }

// Define changes the node's schema: sized adds a column to two tables, and lacking drops the
// table that WriteShared writes.
func (n *Node) Define(sized, lacking bool) { n.proc.define(definition{sized, lacking}) }

// Put writes rows of the worker's machines in one transaction. It sets their worker, and gives
// an address to those without one. The daemon runs the machines that have not ended.
func (n *Node) Put(machines ...table.Machine) bool {
	ok := n.update(func(tx store.Tx) (err error) {
		for _, m := range machines {
			if m.Worker = fleet.Worker(n.Name); m.Addresses == nil {
				m.Addresses = addressesOf(m)
			}
			err = errors.Join(err, tx.Put(table.Machines, m.Row()))
		}
		return err
	})
	if !ok {
		return false
	}
	h := n.proc.host
	for _, m := range machines {
		if h.apps[m.ID], h.runs[m.ID] = m.App, new(machineCopy); m.State == claim.Ended {
			delete(h.runs, m.ID)
		}
	}
	return true
}

// addressesOf returns an address that no other copy of a machine has.
func addressesOf(m table.Machine) []string {
	h := fnv.New64a()
	_, _ = h.Write([]byte(string(m.Worker) + "/" + string(m.ID)))
	return []string{netip.AddrFrom16([16]byte(h.Sum([]byte{0xfd, 7: 0}))).String()}
}

// Delete deletes rows of the worker's machines in one transaction, and ends the machines.
func (n *Node) Delete(ids ...fleet.MachineID) bool {
	return n.update(func(tx store.Tx) (err error) {
		for _, id := range ids {
			delete(n.proc.host.runs, id)
			err = errors.Join(err, tx.Delete(table.Machines, record.Of(string(n.Name)), record.Of(string(id))))
		}
		return err
	})
}

// WriteShared writes a row of a shared table, which gets a timestamp from the node's clock.
func (n *Node) WriteShared(id string, value int) bool {
	return !n.proc.shards[0].lacking && n.update(func(tx store.Tx) error {
		return tx.Put(late, store.Row{record.Of(id), record.Of(value)})
	})
}

func (n *Node) update(fn func(store.Tx) error) bool {
	r := n.proc.shards[0]
	if !r.Begun() {
		return false
	}
	_, err := r.Update(fn)
	if !n.proc.full {
		n.World.Fail(err)
	}
	return err == nil
}

// Send sends a message to a global node in the session of the node's reporter, if it has one.
func (n *Node) Send(m report.Message) { n.proc.reporter.send(m) }

// Hear passes a message of a global node to the node's reporter.
func (n *Node) Hear(in report.Input) { n.proc.reporter.hear(in) }

// Ready reports whether the node runs and has everything that its peers had.
func (n *Node) Ready() bool { return n.Up() && n.proc.reporter.ready() }

// Changes returns a number that rises whenever the node's rows may have changed.
func (n *Node) Changes() uint64 { return n.proc.shards[0].changes }

// Machines returns the rows of all machines that the node shows. The node must run.
func (n *Node) Machines() []table.Machine {
	out := make([]table.Machine, 0, len(n.decoded))
	n.proc.shards[0].scan(table.Machines, func(row store.Row, _ record.Position) {
		key := [2]string{row[0].Data, row[1].Data}
		d := n.decoded[key]
		if !slices.Equal(d.row, row) {
			m, err := table.MachineOf(row)
			must(err)
			d = decoded{row, m}
			n.decoded[key] = d
		}
		out = append(out, d.machine)
	})
	return out
}

// Withheld returns the records that the node withholds. The node must run.
func (n *Node) Withheld() []store.Withheld { return n.proc.shards[0].withheld() }
