package expiry

import (
	"context"
	"encoding/json"
	"os"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
)

const (
	saveInterval = time.Minute
	maxFileBytes = 8 << 20
)

func decodeSilences(data []byte) (out map[record.Node]Silence, _ error) {
	if err := json.Unmarshal(data, &out); err != nil {
		return nil, err
	}
	return out, nil
}

// save keeps the file current until ctx ends. A region without short-lived hosts gets no file.
func (t *Tracker) save(ctx context.Context) error {
	report := func(err error) {
		if err != nil {
			t.cfg.Logger.Warn("cannot save which hosts have expired", "path", t.cfg.File, "err", err)
		}
	}
	content := func(bool) []byte {
		t.mu.Lock()
		all := t.core.Silences(t.core.Absent())
		t.mu.Unlock()
		if _, err := os.Stat(t.cfg.File); err != nil && len(all) == 0 {
			return nil
		}
		data, _ := json.Marshal(all) // it has only strings and numbers
		return data
	}
	saver := statefile.Saver{File: statefile.File{Path: t.cfg.File, Report: report}, Content: content, Every: saveInterval}
	return saver.Run(ctx)
}
