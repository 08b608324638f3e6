package core

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// Format of the file of marks: a line that names the format; each region's name and marks; and a checksum of
// everything before.
const marksMagic = "firebreak marks 1\n"

// EncodeMarks returns the content of the file that says how far the catalog has followed each worker.
func (c *Core) EncodeMarks() []byte {
	apps := map[string][]string{} // by region
	for _, name := range c.Apps() {
		for region := range c.apps[name].parts { // in any order
			apps[region] = append(apps[region], name)
		}
	}
	b := []byte(marksMagic)
	for _, region := range slices.Sorted(maps.Keys(c.followers)) {
		b = c.followers[region].Append(varint.AppendString(b, region), func(yield func(fleet.App, *follow.Marks) bool) {
			for _, name := range apps[region] {
				if !yield(fleet.App(name), &c.apps[name].parts[region].marks) {
					return
				}
			}
		})
	}
	return binary.BigEndian.AppendUint64(b, xxh3.Hash(b))
}

// LoadMarks takes the result of EncodeMarks. Call it before Load. On an error, which is an ErrFile, it changes nothing.
func (c *Core) LoadMarks(data []byte) error {
	end := len(data) - 8
	if end < len(marksMagic) || !bytes.HasPrefix(data, []byte(marksMagic)) || binary.BigEndian.Uint64(data[end:]) != xxh3.Hash(data[:end]) {
		return fmt.Errorf("%w: it is damaged, or has another format", ErrFile)
	}
	followers := map[string]*follower{}
	d := &varint.Reader{Rest: data[len(marksMagic):end]}
	for len(d.Rest) > 0 && d.Err == nil {
		region := d.String()
		followers[region] = &follower{Memory: follow.Load(d)}
	}
	if d.Err != nil {
		return fmt.Errorf("%w: %w", ErrFile, d.Err)
	}
	c.followers = followers
	return nil
}
