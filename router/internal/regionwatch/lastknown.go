package regionwatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// Format of the file: a line that names the format; the fleet; for each region its apps, each with its time
// and its machines; removalsMagic and each region's number for Set.NoteRemoval; marksMagic, and for each region
// its marks and a flag for each app that is untried; bytes that readers skip; and a checksum of everything
// before. Every list but the flags is preceded by its length. The parts that begin with a line may be absent.
const (
	machinesMagic = "firebreak machines 1\n"
	removalsMagic = "removals\n"
	marksMagic    = "marks 1\n"
)

// machinesFile is the content of the file.
type machinesFile struct {
	regions  map[fleet.Region]watch.Saved
	removals map[fleet.Region]int64
}

const (
	saveMachines  = 10 * time.Second // between two writes; longer if writing takes long
	maxSaved      = 200 << 20        // bytes per region; the most recent apps are kept
	maxFileBytes  = 1 << 30
	savedTimeStep = int64(time.Minute) // times are rounded down to this, so that the file changes at most once a minute if nothing else does
)

var errLastMachines = errors.New("the file of last known machines was rejected")

// readLastMachines reads the file of the previous run. Without it, no machines are known of
// a region until it answers.
func readLastMachines(path, fleetName string, now instant.Instant, log *slog.Logger) machinesFile {
	data, err := statefile.Read(path, maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return machinesFile{}
	}
	if err == nil {
		var out machinesFile
		if out, err = decodeMachines(data, fleetName, now); err == nil {
			return out
		}
	}
	log.Error("cannot read the last known machines: starting without them", "path", path, "err", err)
	return machinesFile{}
}

func encodeMachines(fleetName string, f machinesFile) []byte {
	regions := maps.Clone(f.regions)
	room := min(maxSaved, maxFileBytes/max(1, len(regions))) // keeps the whole file below the limit for reading
	size := 1024                                             // an upper estimate, so that the buffer need not grow
	for name, saved := range regions {
		saved.Apps = newestApps(saved.Apps, room-len(saved.Marks))
		regions[name] = saved
		size += len(saved.Marks)
		for _, l := range saved.Apps {
			size += l.Size()
		}
	}
	b := varint.AppendString(append(make([]byte, 0, size), machinesMagic...), fleetName)
	b = binary.AppendUvarint(b, uint64(len(regions)))
	for _, name := range slices.Sorted(maps.Keys(regions)) {
		lasts := regions[name].Apps
		b = binary.AppendUvarint(varint.AppendString(b, string(name)), uint64(len(lasts)))
		for _, l := range lasts {
			at := l.At.UnixNano - l.At.UnixNano%savedTimeStep
			b = binary.AppendVarint(varint.AppendString(b, string(l.App)), at)
			b = binary.AppendUvarint(b, uint64(len(l.Machines)))
			for _, m := range l.Machines {
				b = varint.AppendString(b, string(m))
			}
		}
	}
	b = appendRemovals(b, f.removals)
	b = append(b, marksMagic...)
	for _, name := range slices.Sorted(maps.Keys(regions)) {
		b = varint.AppendString(b, string(regions[name].Marks))
		for _, l := range regions[name].Apps {
			b = append(b, 0)
			if l.Untried {
				b[len(b)-1] = 1
			}
		}
	}
	return binary.BigEndian.AppendUint64(b, xxh3.Hash(b))
}

func appendRemovals(b []byte, removals map[fleet.Region]int64) []byte {
	if len(removals) == 0 {
		return b
	}
	b = binary.AppendUvarint(append(b, removalsMagic...), uint64(len(removals)))
	for _, name := range slices.Sorted(maps.Keys(removals)) {
		b = binary.AppendVarint(varint.AppendString(b, string(name)), removals[name])
	}
	return b
}

func readRemovals(d *varint.Reader) map[fleet.Region]int64 {
	rest, ok := bytes.CutPrefix(d.Rest, []byte(removalsMagic))
	if !ok {
		return nil
	}
	d.Rest = rest
	removals := map[fleet.Region]int64{}
	for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
		name := fleet.Region(d.String())
		removals[name] = d.Varint()
	}
	return removals
}

// newestApps returns the last elements of lasts, as many as fit into room bytes.
func newestApps(lasts []watch.LastKnown, room int) []watch.LastKnown {
	from := len(lasts)
	for ; from > 0; from-- {
		room -= lasts[from-1].Size()
		if room < 0 {
			break
		}
	}
	return lasts[from:]
}

func decodeMachines(data []byte, fleetName string, now instant.Instant) (machinesFile, error) {
	if len(data) < len(machinesMagic)+8 || string(data[:len(machinesMagic)]) != machinesMagic {
		return machinesFile{}, fmt.Errorf("%w: it does not begin with %q", errLastMachines, machinesMagic[:len(machinesMagic)-1])
	}
	body := data[:len(data)-8]
	if binary.BigEndian.Uint64(data[len(data)-8:]) != xxh3.Hash(body) {
		return machinesFile{}, fmt.Errorf("%w: it does not match its checksum", errLastMachines)
	}
	d := &varint.Reader{Rest: body[len(machinesMagic):]}
	if of := d.String(); d.Err == nil && of != fleetName {
		return machinesFile{}, fmt.Errorf("%w: it belongs to fleet %q, not %q", errLastMachines, of, fleetName)
	}
	out := machinesFile{regions: map[fleet.Region]watch.Saved{}}
	for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
		name := fleet.Region(d.String())
		var saved watch.Saved
		for apps := d.Uvarint(); apps > 0 && d.Err == nil; apps-- {
			l := watch.LastKnown{App: fleet.App(d.String()), At: directory.FromFile(d.Varint(), now)}
			for machines := d.Uvarint(); machines > 0 && d.Err == nil; machines-- {
				l.Machines = append(l.Machines, packed.Machine(d.String())) // the checksum vouches for its content
			}
			saved.Apps = append(saved.Apps, l)
		}
		out.regions[name] = saved
	}
	out.removals = readRemovals(d)
	if rest, found := bytes.CutPrefix(d.Rest, []byte(marksMagic)); found {
		d.Rest = rest
		for _, name := range slices.Sorted(maps.Keys(out.regions)) {
			out.regions[name] = watch.Saved{Apps: out.regions[name].Apps, Marks: []byte(d.String())}
			for i := range out.regions[name].Apps {
				out.regions[name].Apps[i].Untried = d.Uvarint() == 1
			}
		}
	}
	if d.Err != nil {
		return machinesFile{}, fmt.Errorf("%w: %w", errLastMachines, d.Err)
	}
	return out, nil
}

// OpenFile reads the last known machines of the previous run, and returns their saver. The saver
// leaves out the regions that names no longer returns. Call OpenFile before any other method.
func (s *Set) OpenFile(file statefile.File, fleetName string, names func() []fleet.Region) *statefile.Saver {
	saved := readLastMachines(file.Path, fleetName, s.cfg.Now(), s.cfg.Logger)
	maps.Copy(s.saved, saved.regions)
	for name, number := range saved.removals {
		s.NoteRemoval(name, number)
	}
	content := func(bool) []byte {
		removals := s.allRemovals() // first, so that the machines are not older than the numbers
		lasts := s.allSaved()
		if known := names(); len(known) > 0 {
			maps.DeleteFunc(lasts, func(name fleet.Region, _ watch.Saved) bool { return !slices.Contains(known, name) })
		}
		return encodeMachines(fleetName, machinesFile{regions: lasts, removals: removals})
	}
	return &statefile.Saver{File: file, Content: content, Every: saveMachines, Costly: true}
}
