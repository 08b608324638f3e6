package homewatch

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// File is the name of the file with the addresses of the home's nodes.
const File = "catalog.home.json"

const (
	maxAddresses = 32 // from each source
	maxFileBytes = 1 << 20
)

// Book has the gRPC addresses of the home's nodes. Safe for concurrent use.
type Book struct {
	// Set by OpenBook, then constant.
	seeds   []string
	file    statefile.File // without a path if nothing is saved
	changed chan struct{}  // of size 1, for the Watcher
	unsaved chan struct{}  // of size 1, for Run

	mu      sync.Mutex
	learned learned
}

// learned is the content of the file. Either source may be outdated, so neither replaces the other.
type learned struct {
	Region     string   `json:"region"`
	FromRouter []string `json:"from_router"`
	FromNode   []string `json:"from_node"`
	Members    []string `json:"members,omitempty"` // nodes that were alive, the latest first

	Hosts []netip.Addr `json:"hosts,omitempty"` // see Book.Hosts
}

// OpenBook returns the seeds together with the addresses that are saved in dir, which may be empty.
func OpenBook(dir, region string, seeds []string, log *slog.Logger) *Book {
	b := &Book{seeds: seeds, learned: learned{Region: region}, changed: make(chan struct{}, 1), unsaved: make(chan struct{}, 1)}
	if dir == "" {
		return b
	}
	path := filepath.Join(dir, File)
	b.file = statefile.File{Path: path, Report: func(err error) {
		if err != nil {
			log.Error("cannot save the addresses of the home region's nodes", "path", path, "err", err)
		}
	}}
	saved, err := statefile.ReadJSON[learned](path, maxFileBytes)
	if err != nil {
		log.Warn("cannot read the saved addresses of the home region's nodes", "path", path, "err", err)
	} else if saved.Region == region {
		b.learned = saved
	}
	return b
}

// Run saves the addresses after each change, until ctx ends. It returns nil.
func (b *Book) Run(ctx context.Context) error {
	saver := statefile.Saver{File: b.file, Wake: b.unsaved, Content: b.encode}
	return saver.Run(ctx)
}

func (b *Book) encode(bool) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.file.Path == "" || len(b.learned.FromRouter)+len(b.learned.FromNode)+len(b.learned.Members) == 0 {
		return nil
	}
	data, _ := json.Marshal(b.learned) // it has only strings and addresses
	return append(data, '\n')
}

// FromRouter sets the addresses that a router has named. An empty list changes nothing.
func (b *Book) FromRouter(addresses []string) { b.set(&b.learned.FromRouter, addresses) }

func (b *Book) fromNode(addresses []string) { b.set(&b.learned.FromNode, addresses) }

func (b *Book) set(list *[]string, addresses []string) {
	if len(addresses) == 0 {
		return
	}
	b.replace(list, slices.Sorted(slices.Values(addresses))[:min(len(addresses), maxAddresses)])
}

func (b *Book) replace(list *[]string, addresses []string) {
	b.mu.Lock()
	same := slices.Equal(*list, addresses)
	*list = addresses
	b.mu.Unlock()
	if !same {
		wakeup.Send(b.changed)
		wakeup.Send(b.unsaved)
	}
}

func (b *Book) addresses() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return network.Distinct(b.learned.FromNode, b.learned.FromRouter, b.seeds)
}
