package directory

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
)

// Format of the last-good file: a line that names the format; the header, preceded by its
// length and followed by its checksum; and one section per region. The header has the
// fleet, the time of writing, the time when a global node last answered, and the name,
// length and checksum of each section. A damaged section affects its own region only.
// The header ends with the name and settings of each region that has any. That part may be absent.
const fileMagic = "firebreak directory 1\n"

const maxFileRegions = 4096

// File is the content of a last-good file.
type File struct {
	Fleet   string
	Written int64 // Unix nanoseconds
	Heard   int64 // when a global node last answered, in Unix nanoseconds; zero for never
	Regions []*Region

	Settings map[fleet.Region]Settings // for WriteFile; ReadFile puts them into Regions
}

// AppendSection appends the region's section of the last-good file.
func (r *Region) AppendSection(b []byte) []byte {
	b = appendGeneration(b, r.generation)
	b = varint.AppendString(b, r.generationRank)
	b = varint.AppendString(b, r.recordRank)
	b = appendRecord(b, r.record)
	b = binary.AppendVarint(b, confirmedWall(r))
	b = binary.AppendUvarint(b, uint64(len(r.rows)))
	var rank []byte
	for _, app := range slices.Sorted(maps.Keys(r.rows)) {
		w := r.rows[app]
		flags := uint64(w.class) << 1
		if w.braked {
			flags |= 1
		}
		b = varint.AppendString(b, string(app))
		b = binary.AppendUvarint(b, flags)
		b = binary.AppendVarint(b, r.withdrawn[app].at)
		rank = w.rank.Append(rank[:0])
		b = append(binary.AppendUvarint(b, uint64(len(rank))), rank...)
	}
	return b
}

func confirmedWall(r *Region) int64 {
	if !r.everConfirmed {
		return 0
	}
	return r.confirmedAt.UnixNano
}

// WriteFile writes a last-good file with a section for each of the regions, and returns its size.
// It keeps one section in memory at a time, so it writes the header last.
func WriteFile(w io.WriterAt, f File, regions []fleet.Region, appendSection func([]byte, fleet.Region) []byte) (size int64, err error) {
	lengths, sums := make([]int, len(regions)), make([]uint64, len(regions))
	size = int64(len(header(f, regions, lengths, sums)))
	var data []byte
	for i, name := range regions {
		data = appendSection(data[:0], name)
		lengths[i], sums[i] = len(data), sectionSum(name, data)
		if _, err := w.WriteAt(data, size); err != nil {
			return 0, err
		}
		size += int64(len(data))
	}
	_, err = w.WriteAt(header(f, regions, lengths, sums), 0)
	return size, err
}

// header returns the file up to its first section. Its size does not depend on lengths and sums.
func header(f File, regions []fleet.Region, lengths []int, sums []uint64) []byte {
	head := varint.AppendString(nil, f.Fleet)
	head = binary.AppendVarint(head, f.Written)
	head = binary.AppendVarint(head, f.Heard)
	head = binary.AppendUvarint(head, uint64(len(regions)))
	for i, name := range regions {
		head = varint.AppendString(head, string(name))
		for shift := 0; shift < 35; shift += 7 { // a varint that is padded to six bytes
			head = append(head, byte(lengths[i]>>shift)|0x80)
		}
		head = binary.BigEndian.AppendUint64(append(head, 0), sums[i])
	}
	for _, name := range regions {
		if s := f.Settings[name]; s != (Settings{}) {
			head = appendSettings(varint.AppendString(head, string(name)), s)
		}
	}
	b := binary.AppendUvarint([]byte(fileMagic), uint64(len(head)))
	return binary.BigEndian.AppendUint64(append(b, head...), xxh3.Hash(head))
}

// sectionSum includes the name, so that swapped sections are detected.
func sectionSum(name fleet.Region, section []byte) uint64 {
	h := xxh3.New()
	_, _ = h.WriteString(string(name) + "\x00")
	_, _ = h.Write(section)
	return h.Sum64()
}

// ErrFile means that no part of the file could be used.
var ErrFile = errors.New("the file of the saved directory is unusable")

// ReadFile reads the last-good file of a fleet. refused has an error for each region whose
// section is damaged; the other regions are in f. If the header is damaged or the file
// belongs to another fleet, f is empty and err is an ErrFile.
func ReadFile(data []byte, fleetName string, now instant.Instant) (f File, refused []error, err error) {
	if len(data) < len(fileMagic) || string(data[:len(fileMagic)]) != fileMagic {
		return File{}, nil, fmt.Errorf("%w: it does not begin with %q", ErrFile, fileMagic[:len(fileMagic)-1])
	}
	d := decoder{varint.Reader{Rest: data[len(fileMagic):]}}
	head := d.Bytes(d.Uvarint())
	sum := d.Uint64()
	if d.Err != nil {
		return File{}, nil, fmt.Errorf("%w: its header is truncated", ErrFile)
	}
	if sum != xxh3.Hash(head) {
		return File{}, nil, fmt.Errorf("%w: its header does not match its checksum", ErrFile)
	}
	h := decoder{varint.Reader{Rest: head}}
	f = File{Fleet: h.String(), Written: h.Varint(), Heard: h.Varint()}
	n := h.Uvarint()
	if h.Err != nil || n > maxFileRegions {
		return File{}, nil, fmt.Errorf("%w: bad header", ErrFile)
	}
	if f.Fleet != fleetName {
		return File{}, nil, fmt.Errorf("%w: it belongs to fleet %q, not %q", ErrFile, f.Fleet, fleetName)
	}
	for range n {
		name, size, sum := fleet.Region(h.String()), h.Uvarint(), h.Uint64()
		if h.Err != nil {
			return File{}, nil, fmt.Errorf("%w: bad header", ErrFile)
		}
		section := d.Bytes(size)
		switch {
		case d.Err != nil:
			refused = append(refused, fmt.Errorf("region %q: its section is truncated", name))
		case sectionSum(name, section) != sum:
			refused = append(refused, fmt.Errorf("region %q: its section does not match its checksum", name))
		default:
			r, err := readRegion(name, section, fleetName, now)
			if err != nil {
				refused = append(refused, fmt.Errorf("region %q: %w", name, err))
				continue
			}
			f.Regions = append(f.Regions, r)
		}
	}
	for len(h.Rest) > 0 {
		name := fleet.Region(h.String())
		settings := h.settings()
		if h.Err != nil {
			return File{}, nil, fmt.Errorf("%w: bad header", ErrFile)
		}
		if i := slices.IndexFunc(f.Regions, func(r *Region) bool { return r.name == name }); i >= 0 {
			settings.drainNumber = max(settings.drainNumber, f.Regions[i].settings.drainNumber)
			f.Regions[i].settings = settings
		}
	}
	return f, refused, nil
}

func readRegion(name fleet.Region, section []byte, fleetName string, now instant.Instant) (*Region, error) {
	if err := name.Check(); err != nil {
		return nil, err
	}
	r := NewRegion(fleetName, name, now)
	d := decoder{varint.Reader{Rest: section}}
	r.generation = d.generation()
	r.generationRank = d.String()
	listed, _ := parseListRank(r.generationRank)
	r.settings.drainNumber = listed.drain // the header may lack it
	r.recordRank = d.String()
	r.record = d.record(name)
	if wall := d.Varint(); wall != 0 {
		r.confirmedAt, r.everConfirmed = FromFile(wall, now), true
	}
	if d.Err == nil && r.recordRank != "" {
		if err := r.record.Check(); err != nil {
			return nil, err
		}
		r.recordHash = r.hasher.Region(r.record)
		r.setDigest(r.recordHash, now)
	}
	for n := d.Uvarint(); n > 0 && d.Err == nil; n-- {
		app := fleet.App(d.String())
		flags, withdrawnAt := d.Uvarint(), d.Varint()
		w := row{class: appreport.Class(min(flags>>1, uint64(appreport.MaxClass))), braked: flags&1 != 0, rank: appreport.NewEntryRank(d.String())}
		if d.Err != nil {
			break
		}
		if err := app.Check(); err != nil {
			return nil, err
		}
		r.putRow(app, w, withdrawnAt, now)
	}
	if d.Err == nil && len(d.Rest) > 0 {
		d.Err = errors.New("unexpected trailing bytes")
	}
	return r, d.Err
}

// FromFile converts a wall clock time from a file to an Instant. Its monotonic time is set
// so that both clocks give the same age now.
func FromFile(wall int64, now instant.Instant) instant.Instant {
	wall = max(0, min(wall, now.UnixNano))
	return instant.Instant{UnixNano: wall, Mono: now.Mono - time.Duration(now.UnixNano-wall)}
}
