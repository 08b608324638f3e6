package clone

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// origin is the record of where a role belongs.
type origin struct {
	HostKey   string `json:"host_key,omitempty"` // its fingerprint; empty for the worker daemon
	MachineID string `json:"machine_id,omitempty"`

	Address string    `json:"address,omitempty"` // host:port of its gRPC, if the host had that IP address
	Former  string    `json:"former,omitempty"`  // the Address that it left at MovedAt
	MovedAt time.Time `json:"moved_at,omitzero"`

	SeenAt         string `json:"seen_at,omitempty"`          // the IP address from which a router sees an edge
	FormerlySeenAt string `json:"formerly_seen_at,omitempty"` // the SeenAt that it left at MovedAt

	Verdict string `json:"verdict,omitempty"` // why it is a copy, although the machine id does not show that
}

// watchFor is how long a role asks at the address that it has left.
const watchFor = 24 * time.Hour

// watched returns the former address while the original may still appear there, or "".
func (o origin) watched() string {
	if time.Since(o.MovedAt) > watchFor {
		return ""
	}
	return o.Former
}

// watchedEdge is watched for an edge.
func (o origin) watchedEdge() string {
	if time.Since(o.MovedAt) > watchFor {
		return ""
	}
	return o.FormerlySeenAt
}

// RecordFile returns the path of the role's record.
func (r Role) RecordFile() string {
	beside := cmp.Or(r.File.Shared().TLS.Cert, r.Path) // the worker daemon has no certificate
	return strings.TrimSuffix(beside, filepath.Ext(beside)) + ".machine.json"
}

// read returns the role's record, or an empty one for its host key. If the certificate cannot be read,
// any record counts.
func (r Role) read() origin {
	var o origin
	if data, err := identity.ReadRegular(r.RecordFile()); err != nil || json.Unmarshal(data, &o) != nil {
		o = origin{}
	}
	if chain, err := identity.ReadCerts(r.File.Shared().TLS.Cert); err == nil {
		if h, err := identity.HolderOf(chain[0]); err == nil && h.Host != o.HostKey {
			return origin{HostKey: h.Host}
		}
	}
	return o
}

// write does nothing for a hand-made certificate, or if the record would not change.
func (r Role) write(o origin) error {
	if _, isWorker := r.File.(*config.Worker); o.HostKey == "" && !isWorker || o == r.read() {
		return nil
	}
	data, err := json.Marshal(o)
	if err == nil {
		err = identity.ReplaceFile(r.RecordFile(), append(data, '\n'), 0o644)
	}
	if err != nil {
		return fmt.Errorf("record the machine that this process belongs to: %w", err)
	}
	return nil
}
