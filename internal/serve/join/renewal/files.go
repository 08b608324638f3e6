package renewal

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/join/revocation"
)

// HostKeyFile returns the path of the host key, beside the certificate.
func HostKeyFile(f identity.Files) string { return beside(f, ".host.key") }

// LearnedFile returns the path of the file with all that a process has learned, beside the
// certificate. It outlasts the data directory, which operators remove to repair a node.
func LearnedFile(f identity.Files) string { return beside(f, ".learned.json") }

// StartedFile returns the path of the file that records a region node's last start, beside the
// certificate. It reveals the loss of the data directory.
func StartedFile(f identity.Files) string { return beside(f, ".started.json") }

// previousFile returns the path of the certificate from before the last renewal.
func previousFile(f identity.Files) string { return beside(f, ".previous.pem") }

func beside(f identity.Files, suffix string) string {
	return strings.TrimSuffix(f.Cert, filepath.Ext(f.Cert)) + suffix
}

// Learned is what a process has learned from the issuer.
type Learned struct {
	Globals     []string  `json:"globals"`
	Routers     []string  `json:"routers"`
	Seeds       []string  `json:"seeds"`            // for an edge, the gRPC addresses of its home's gateways when it joined
	Gone        []string  `json:"gone"`             // addresses of the configuration file whose processes were taken out
	Gossip      string    `json:"gossip,omitempty"` // the node's own address, once it has moved, or if that is a DNS name
	TrustNumber uint64    `json:"trust_number"`
	Revoked     []Revoked `json:"revoked"`              // the oldest first
	LockedOut   []string  `json:"locked_out,omitempty"` // see identity.Source.LockedOut
}

// Revoked is an identity.Holder that was revoked.
type Revoked = revocation.Entry

// ReadLearned reads the file. If there is none, the process has learned nothing.
func ReadLearned(f identity.Files) (Learned, error) {
	data, err := os.ReadFile(LearnedFile(f))
	if errors.Is(err, fs.ErrNotExist) {
		return Learned{}, nil
	} else if err != nil {
		return Learned{}, err
	}
	var l Learned
	if err := json.Unmarshal(data, &l); err != nil {
		return Learned{}, fmt.Errorf("%s is damaged: %w", LearnedFile(f), err)
	}
	l.Globals, l.Routers, l.Seeds = dialable(l.Globals), dialable(l.Routers), dialable(l.Seeds)
	return l, nil
}

// SetSeeds replaces the seeds in the file of a process that does not run.
func SetSeeds(f identity.Files, seeds []string) error {
	l, err := ReadLearned(f)
	if err != nil {
		return err
	}
	l.Seeds = dialable(seeds)
	return identity.ReplaceFile(LearnedFile(f), l.encode(), 0o600)
}

func (l Learned) encode() []byte {
	data, _ := json.MarshalIndent(l, "", " ") // it has only strings and numbers
	return append(data, '\n')
}

// Remove deletes the keys, the certificate and the learned file of a process that has left. The file
// of authorities stays, because other processes may share it.
func Remove(f identity.Files) error {
	var errs []error
	for _, path := range []string{f.Key, HostKeyFile(f), f.Cert, previousFile(f), LearnedFile(f), givenFile(f), StartedFile(f)} {
		if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
