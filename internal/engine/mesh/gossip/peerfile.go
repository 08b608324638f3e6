package gossip

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"time"

	"github.com/google/renameio/v2"
	quicgo "github.com/quic-go/quic-go"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
)

// peerFile is the content of the file that keeps peers over restarts. They are only hints: whoever answers
// at an address must still prove its identity.
type peerFile struct {
	Peers []knownPeer `json:"peers"` // those that were seen last come first
	// ResetKey is the key for QUIC's stateless resets. With it, a node that crashed and
	// restarted can tell its peers, at their first packet, that the old connection is gone.
	ResetKey []byte `json:"reset_key,omitempty"`
}

type knownPeer struct {
	Node    record.Node `json:"node"`
	Address string      `json:"address"`
}

// maxPeerFile limits the file's size in bytes.
const maxPeerFile = 1 << 20

// The shortest time between two writes of the file is saveEvery, or savePerPeer for each peer in it.
const (
	saveEvery   = 2 * time.Second
	savePerPeer = 200 * time.Millisecond
)

// savedPeers keeps the known peers in a file over restarts.
type savedPeers struct {
	path     string // empty for none
	log      *slog.Logger
	problems *problemLog
	loaded   peerFile // of the previous run; its key stays

	// Used by maintainer.run only.
	written   []byte
	peers     int       // in the file, without those that were lost long ago
	writtenAt time.Time // of the last attempt
}

// loadPeers reads the file. If that fails, the node starts without these peers.
func loadPeers(path string, log *slog.Logger, problems *problemLog) *savedPeers {
	s := &savedPeers{path: path, log: log, problems: problems}
	if path == "" {
		return s
	}
	f, err := statefile.ReadJSON[peerFile](path, maxPeerFile)
	if err != nil {
		log.Warn("cannot read the file of known peers", "path", path, "err", err)
	}
	if len(f.ResetKey) != len(quicgo.StatelessResetKey{}) {
		f.ResetKey = make([]byte, len(quicgo.StatelessResetKey{}))
		_, _ = rand.Read(f.ResetKey) // it never fails
	}
	s.loaded = f
	return s
}

// resetKey returns the key for stateless resets, or nil if there is no file.
func (s *savedPeers) resetKey() *quicgo.StatelessResetKey {
	if s.loaded.ResetKey == nil {
		return nil
	}
	return (*quicgo.StatelessResetKey)(s.loaded.ResetKey)
}

// addresses returns the addresses of the peers of the previous run, without the node self.
func (s *savedPeers) addresses(self record.Node) (out []dialTarget) {
	for _, k := range s.loaded.Peers {
		addr, err := parseAddress(k.Address)
		if err != nil || fleet.Worker(k.Node).Check() != nil || k.Node == self || len(out) >= maxPeers {
			continue
		}
		out = append(out, dialTarget{k.Node, addr})
	}
	return out
}

// save writes the file if its content changed. It does nothing soon after the last write,
// unless force is set.
func (s *savedPeers) save(peers *peerTable, force bool) {
	if s.path == "" || !force && time.Since(s.writtenAt) < max(saveEvery, time.Duration(s.peers)*savePerPeer) {
		return
	}
	s.writtenAt = time.Now()
	f := peerFile{ResetKey: s.loaded.ResetKey}
	for _, p := range peers.latestFirst() {
		f.Peers = append(f.Peers, knownPeer{p.Node, p.Address})
	}
	if len(f.Peers) == 0 {
		return // keep the file of an earlier run
	}
	b, err := json.MarshalIndent(f, "", " ")
	if err != nil || bytes.Equal(b, s.written) {
		return // cannot fail for strings
	}
	if err := renameio.WriteFile(s.path, b, 0o600); err != nil {
		if s.problems.isNews(peersFile, "not written") {
			s.log.Warn("cannot write the file of known peers", "path", s.path, "err", err)
		}
		return
	}
	s.problems.isNews(peersFile, "")
	s.written = b
	s.peers = peers.count()
}
