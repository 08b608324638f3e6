package sim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	poisonapp "github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/engine/record"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

// disk is the part of a store that survives the end of its process. One store at a time uses a
// disk.
type disk interface {
	open(r *replica) (kernel.Store, error)
	// copy returns an image of the disk as it is, whether a store uses it or not.
	copy() disk
	// strip returns an image without the data that only its own node may have.
	strip(r *replica) disk
}

// newDisk returns an empty disk of the kind that the options ask for.
func (f *simulation) newDisk() disk {
	if f.files == "" {
		return memoryDisk{&memstore.Disk{}}
	}
	f.disks++
	d := &folder{f, filepath.Join(f.files, strconv.Itoa(f.disks))}
	must(os.Mkdir(d.dir, 0o700))
	return d
}

type memoryDisk struct{ *memstore.Disk }

func (d memoryDisk) copy() disk { return memoryDisk{d.Copy()} }

func (d memoryDisk) strip(*replica) disk { return d.copy() }

func (d memoryDisk) open(r *replica) (kernel.Store, error) {
	return memstore.Open(memstore.Config{
		Fleet: fleetName, Cluster: r.history.cluster, Node: r.proc.Name, Tables: r.of(r.history.tables), Peers: true, Keep: logKeep, Now: r.proc.Wall,
		Rand: r.proc.World.Stream("bits " + r.ID()).Uint64, Disk: d.Disk, Mutant: r.fleet.opts.Mutant, Full: r.proc.refuses,
		Check: func(_ string, row store.Row) error {
			if r.fleet.bug && row[0].Data != string(r.proc.Name) && slices.Contains(row, record.Of(string(poisonapp.App))) {
				return errors.New("a bug on purpose")
			}
			if last := row[len(row)-1]; r.constrained() && last.Int >= poison {
				return errors.New("CHECK constraint of this node")
			}
			return nil
		},
	})
}

// refuses reports whether the disk of p refuses a write, and counts it.
func (p *process) refuses() bool {
	if p.full {
		p.refused++
	}
	return p.full
}

// logKeep is how many changesets a log keeps: so few that some peers need older ones.
const logKeep = 12

// folder is a disk with a real database.
type folder struct {
	fleet *simulation
	dir   string
}

// copy runs cp in another process: SQLite loses its locks if this process opens and closes the
// files of a database that it has open.
func (d *folder) copy() disk {
	out := d.fleet.newDisk().(*folder)
	for _, file := range []string{"node.db", "node.db-wal"} { // in this order, a checkpoint between the two copies loses nothing
		from := filepath.Join(d.dir, file)
		if _, err := os.Stat(from); errors.Is(err, os.ErrNotExist) {
			continue
		}
		if text, err := exec.Command("/bin/cp", from, out.dir).CombinedOutput(); err != nil {
			panic(fmt.Sprintf("copy a database: %v: %s", err, text))
		}
	}
	return out
}

func (d *folder) strip(r *replica) disk {
	out := d.copy().(*folder)
	if _, err := os.Stat(filepath.Join(out.dir, "node.db")); errors.Is(err, os.ErrNotExist) {
		return out // no store was ever open on it
	}
	_, err := sqlite.Strip(context.Background(), filepath.Join(out.dir, "node.db"), r.proc.Name, r.history.tables)
	must(err)
	return out
}

func (d *folder) open(r *replica) (kernel.Store, error) {
	w, tables := r.proc.World, r.of(r.history.tables)
	for i := range tables {
		if r.constrained() && tables[i].Index("val") >= 0 {
			tables[i].Checks = schema.Checks(fmt.Sprintf("val < %d", int64(poison)))
		}
	}
	db, err := sqlite.Open(context.Background(), sqlite.Config{
		Path: filepath.Join(d.dir, "node.db"), Fleet: fleetName, Cluster: r.history.cluster, Shard: r.history.shard, Node: r.proc.Name, Peers: true,
		Tables: tables, Rand: w.Stream("bits " + r.ID()).Uint64, Durability: sqlite.OS, FeedKeep: logKeep,
		Now: func() time.Time { return w.Epoch.Add(w.Clock()) },
	})
	return fileStore{db, r, d}, err
}

type fileStore struct {
	*sqlite.DB
	replica *replica
	disk    *folder
}

// Crash keeps the files as they are at the moment of a crash.
func (s fileStore) Crash() {
	s.replica.disk = s.disk.copy()
	_ = s.Close()
}
