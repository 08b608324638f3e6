package recorder

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

const (
	fileName      = "app-history.jsonl.gz"
	maxJSON       = 8 * maxSize      // bytes; JSON escapes some characters with six
	saveEvery     = time.Minute      // while apps change
	idleSaveEvery = 10 * time.Minute // while only the last span grows
	minEarlyPause = 3 * time.Second  // between two early saves
)

// appLine is a line of the file after the first, which is the archive.
type appLine struct {
	App fleet.App `json:"app"`
	track
}

func (r *Recorder) path() string { return filepath.Join(r.cfg.Data, fileName) }

func (r *Recorder) load() {
	a, err := readFile(r.path())
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			r.cfg.Logger.Warn("cannot read the history of apps; this node begins a new one", "file", r.path(), "err", err)
		}
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.archive = a
}

func readFile(path string) (*archive, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := gzip.NewReader(f)
	if err != nil {
		return nil, err
	}
	return decode(text)
}

func decode(text io.Reader) (*archive, error) {
	lines := json.NewDecoder(io.LimitReader(text, maxJSON))
	a := newArchive()
	if err := lines.Decode(a); err != nil {
		return nil, err
	}
	if err := a.record("", 0).Check(); err != nil {
		return nil, err
	}
	for a.size <= maxSize {
		var line appLine
		if err := lines.Decode(&line); errors.Is(err, io.EOF) {
			return a, nil
		} else if err != nil {
			return nil, err
		}
		record := apphistory.Record{Samples: line.Samples, ThinnedUntilMS: line.ThinnedUntilMS}
		if record.Check() != nil || len(a.Spans) == 0 || line.last().AtMS >= a.Spans[len(a.Spans)-1].ToMS {
			return nil, fmt.Errorf("the samples of app %.80q are invalid", line.App)
		}
		a.put(line.App, line.track)
	}
	return nil, fmt.Errorf("it is over the limit of %d bytes", maxSize)
}

func (a *archive) encode() []byte {
	// Nothing here can fail: the level is valid, and numbers and strings go into a buffer.
	var out bytes.Buffer
	text, _ := gzip.NewWriterLevel(&out, gzip.BestSpeed)
	lines := json.NewEncoder(text)
	_ = lines.Encode(a)
	for _, app := range slices.Sorted(maps.Keys(a.Apps)) {
		_ = lines.Encode(appLine{app, a.Apps[app]})
	}
	_ = text.Close()
	return out.Bytes()
}

func (r *Recorder) newSaver() *statefile.Saver {
	warned := false // since the last write that succeeded
	report := func(err error) {
		if err != nil && !warned {
			r.cfg.Logger.Warn("cannot save the history of apps; it is kept in memory", "file", r.path(), "err", err)
		}
		warned = err != nil
	}
	return &statefile.Saver{
		File: statefile.File{Path: r.path(), Report: report}, Every: timescale.Of(saveEvery), MaxAge: idleSaveEvery, Wake: r.saveNow,
		Content: func(due bool) []byte {
			if a := r.copyToSave(due); a != nil {
				return a.encode()
			}
			return nil
		},
	}
}

// saveFailuresEarly wakes the saver if a failure is unsaved, because a crash may follow it. The pause
// grows with the archive, so that early saves write no more than one full archive in saveEvery.
func (r *Recorder) saveFailuresEarly() {
	r.mu.Lock()
	urgent := r.archive.urgent
	pause := max(minEarlyPause, saveEvery*time.Duration(r.archive.size)/maxSize)
	r.mu.Unlock()
	if !urgent || time.Since(r.savedEarly) < pause {
		return
	}
	r.savedEarly = time.Now()
	wakeup.Send(r.saveNow) // a save that is waiting will include it
}

// copyToSave removes what has expired. It returns a copy of the archive, or nil if no save is needed.
func (r *Recorder) copyToSave(due bool) *archive {
	limit := r.cfg.Now().Add(-timescale.Of(apphistory.Retention))
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.archive
	a.expire(limit.UnixMilli())
	if !a.unsaved && (!due || len(a.Spans) == 0) {
		return nil
	}
	a.unsaved = false
	a.urgent = false
	return &archive{Apps: maps.Clone(a.Apps), Spans: slices.Clone(a.Spans), DroppedUntilMS: a.DroppedUntilMS}
}
