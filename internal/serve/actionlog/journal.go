// Package actionlog records what operators do through a process: evictions, drains, releases,
// reseeds, tokens, revocations, and changes of the schema or the authority. The process offers its
// latest actions with its facts, and routers copy them to their history. A small file keeps them over
// a restart.
package actionlog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// File is the name of the journal in a process's data directory.
const File = "actions.json"

const (
	maxActions = 256            // the journal keeps this many of the latest actions
	offerFor   = 24 * time.Hour // a router that was down for longer misses actions
	maxFile    = 1 << 20        // Open reads at most this many bytes
	diskWait   = time.Second    // a call waits this long for the file
)

// Config configures a Journal.
type Config struct {
	Dir    string       // data directory; required
	Region string       // of a region node; empty for the other roles
	Node   string       // name of this process
	Logger *slog.Logger // nil discards
}

// Journal has the latest actions of one process. Safe for concurrent use.
type Journal struct {
	// Set by Open, then constant.
	cfg  Config
	file *statefile.Writer

	mu      sync.Mutex          // guards actions, and orders the offers to file
	actions []*clusterv1.Action // by rising time; the slice is replaced, never modified
}

// Open reads the journal. It does not fail: an unreadable file counts as empty.
func Open(cfg Config) *Journal {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	path := filepath.Join(cfg.Dir, File)
	actions, err := read(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Logger.Warn("cannot read the journal of operator actions", "path", path, "err", err)
	}
	file := statefile.File{Path: path, Report: func(err error) {
		if err != nil {
			cfg.Logger.Warn("cannot write the journal of operator actions", "path", path, "err", err)
		}
	}}
	return &Journal{cfg: cfg, actions: actions, file: &statefile.Writer{Write: file.Write}}
}

func read(path string) ([]*clusterv1.Action, error) {
	data, err := statefile.Read(path, maxFile)
	if err != nil {
		return nil, err
	}
	return decode(data)
}

// decode parses the file, which is a Facts message with only its actions.
func decode(data []byte) ([]*clusterv1.Action, error) {
	var facts clusterv1.Facts
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(data, &facts); err != nil {
		return nil, fmt.Errorf("decode: %w", err)
	}
	return newest(facts.GetActions(), maxActions), nil
}

func newest(actions []*clusterv1.Action, n int) []*clusterv1.Action {
	return slices.Clip(actions[max(0, len(actions)-n):])
}

// Latest returns the actions of the last day, the oldest first. The caller must not modify them.
func (j *Journal) Latest() []*clusterv1.Action {
	j.mu.Lock()
	actions := j.actions
	j.mu.Unlock()
	limit := time.Now().Add(-offerFor).UnixMilli()
	for len(actions) > 0 && actions[0].GetAtUnixMs() < limit {
		actions = actions[1:]
	}
	return actions
}

// Record records a call that succeeded, if it is an action. It waits for the file, because a
// reseed restarts the process next, but a hung disk delays it only by diskWait.
func (j *Journal) Record(caller identity.ID, request, response any) {
	a := describe(call{caller, request, response}, j.cfg)
	if a == nil {
		return
	}
	j.cfg.Logger.Info("operator action", "who", a.GetWho(), "action", a.GetText())
	j.add(a)
	limit := time.NewTimer(diskWait)
	defer limit.Stop()
	select {
	case <-j.file.Idle():
	case <-limit.C:
	}
}

// add appends an action, and starts to write the file.
func (j *Journal) add(a *clusterv1.Action) {
	j.mu.Lock()
	defer j.mu.Unlock()
	a.AtUnixMs = time.Now().UnixMilli()
	if n := len(j.actions); n > 0 {
		a.AtUnixMs = max(a.AtUnixMs, j.actions[n-1].GetAtUnixMs()+1)
	}
	j.actions = newest(append(j.actions, a), maxActions) // append copies, since the slice is clipped
	data, err := protojson.Marshal(&clusterv1.Facts{Actions: j.actions})
	if err != nil {
		j.cfg.Logger.Warn("cannot write the journal of operator actions", "path", filepath.Join(j.cfg.Dir, File), "err", err)
		return
	}
	j.file.Offer(data)
}
