package gossip

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
)

// The range of protocols in this node's hello. Two nodes connect if their ranges overlap.
const (
	protocolMin = uint32(5)
	protocolMax = uint32(release.Newest)
)

// speaks reports whether this program supports one of the versions low to high.
func speaks(low, high uint32) bool { return low <= protocolMax && high >= protocolMin }

// maxVersion limits the version of a program, in bytes.
const maxVersion = 64

// readVersion returns the body of a controlVersion frame as text that is safe to print.
func readVersion(body []byte) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, string(body[:min(len(body), maxVersion)]))
}

// otherVersionMemory is how long a node counts as having another version after it last
// connected. In a large region it can take minutes until two nodes try each other again.
const otherVersionMemory = 10 * time.Minute

// mismatches remembers nodes of this cluster that were refused because of their protocol
// version or generation. Safe for concurrent use.
type mismatches struct {
	mu              sync.Mutex
	versions        map[record.Node]time.Time // nodes with another protocol version → when they last connected
	laterGeneration Generation                // the highest generation of a peer, if higher than this node's
}

// recordVersion records whether a node has another protocol version than this one.
func (m *mismatches) recordVersion(node record.Node, other bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !other {
		delete(m.versions, node)
	} else if len(m.versions) < maxPeers {
		m.versions[node] = time.Now()
	}
}

// otherVersions returns the nodes that recently connected with another protocol version.
func (m *mismatches) otherVersions() []record.Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.versions, func(_ record.Node, at time.Time) bool { return time.Since(at) > otherVersionMemory })
	return slices.Sorted(maps.Keys(m.versions))
}

// recordGeneration records the generation of a refused peer. own is this node's generation.
func (m *mismatches) recordGeneration(peer, own Generation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if peer.Number > max(m.laterGeneration.Number, own.Number) {
		m.laterGeneration = peer
	}
}

func (m *mismatches) highestGeneration() Generation {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.laterGeneration
}

// OtherVersions returns the nodes that recently connected with another protocol version.
func (m *Mesh) OtherVersions() []record.Node { return m.mismatches.otherVersions() }

// LaterGeneration returns the highest generation of a peer that is above this node's own,
// or zero if there was none. It means that the cluster was reseeded without this node.
func (m *Mesh) LaterGeneration() Generation { return m.mismatches.highestGeneration() }
