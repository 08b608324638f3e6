package canarykeeper

import (
	"encoding/json"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/router/watch/gate"
)

const (
	saveEvery    = time.Second // between two writes; longer if writing takes long
	holdsLostFor = time.Hour   // how long an unreadable file is a warning
	maxFileBytes = 1 << 30
)

// OpenFile restores the holds, denials and checking proxies of the previous run, and returns the saver of
// the present ones.
func (k *Keeper) OpenFile(file statefile.File) *statefile.Saver {
	saved, err := statefile.ReadJSON[[]gate.Saved](file.Path, maxFileBytes)
	if err != nil {
		k.cfg.Logger.Error("cannot read the changes that were held back: canaries will try them again, so fix or withdraw a bad machine now", "path", file.Path, "err", err)
		k.holdsLost.Store(new(alarm.NewFinding(alarm.HoldsLost, alarm.Args{"file": file.Path, "detail": err.Error()})))
	}
	k.cfg.Hub.Restore(saved)
	content := func(bool) []byte {
		data, _ := json.Marshal(k.cfg.Hub.Save()) // cannot fail: it has only strings and numbers
		return data
	}
	return &statefile.Saver{File: file, Content: content, Every: saveEvery, Costly: true}
}
