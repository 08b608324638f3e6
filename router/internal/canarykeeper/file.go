package canarykeeper

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

const (
	saveEvery      = 10 * time.Second // between two writes of the canaries; longer if writing takes long
	saveHoldsEvery = time.Second      // likewise, of the holds
	holdsLostFor   = time.Hour        // how long an unreadable file of holds is a warning
	maxFileBytes   = 1 << 30
)

// OpenFile makes the hub expect the canaries of the previous run, and returns the saver of
// the present ones.
func (k *Keeper) OpenFile(file statefile.File) *statefile.Saver {
	known, err := statefile.ReadJSON[[]canary.Known](file.Path, maxFileBytes)
	if err != nil {
		k.cfg.Logger.Error("cannot read the list of canaries (proxies that try changes first): until the canaries reconnect, changes go to all proxies immediately", "path", file.Path, "err", err)
	}
	k.cfg.Hub.Canaries(func(core *canary.Core) { core.Expect(known) })
	content := func(bool) []byte {
		var known []canary.Known
		k.cfg.Hub.Canaries(func(core *canary.Core) { known = core.Known() })
		for _, k := range known {
			slices.Sort(k.Apps) // so that the same canaries cause no write
		}
		data, _ := json.Marshal(known) // cannot fail: it has only strings and booleans
		return data
	}
	return &statefile.Saver{File: file, Content: content, Every: saveEvery, Costly: true}
}

// OpenHoldsFile restores the holds and denials of the previous run, and returns the saver of the
// present ones.
func (k *Keeper) OpenHoldsFile(file statefile.File) *statefile.Saver {
	saved, err := statefile.ReadJSON[[]canary.Saved](file.Path, maxFileBytes)
	if err != nil {
		k.cfg.Logger.Error("cannot read the changes that were held back from proxies: canaries will try them again, so fix or withdraw a bad machine now", "path", file.Path, "err", err)
		k.holdsLost.Store(new(alarm.NewFinding(alarm.HoldsLost, alarm.Args{"file": file.Path, "detail": err.Error()})))
	}
	k.cfg.Hub.Canaries(func(core *canary.Core) { core.Restore(saved, k.cfg.Start) })
	content := func(bool) []byte {
		var saved []canary.Saved
		k.cfg.Hub.Canaries(func(core *canary.Core) { saved = core.Save(k.cfg.Start) })
		data, _ := json.Marshal(saved) // cannot fail: it has only strings, numbers and booleans
		return data
	}
	return &statefile.Saver{File: file, Content: content, Every: saveHoldsEvery, Costly: true}
}
