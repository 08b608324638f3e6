package canarykeeper

import (
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

const (
	saveEvery    = 10 * time.Second // between two writes; longer if writing takes long
	maxFileBytes = 1 << 30
)

// OpenFile makes the hub expect the canaries of the previous run, and returns the saver of
// the present ones.
func (k *Keeper) OpenFile(file statefile.File) *statefile.Saver {
	known, err := readCanaries(file.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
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

func readCanaries(path string) ([]canary.Known, error) {
	data, err := statefile.Read(path, maxFileBytes)
	if err != nil {
		return nil, err
	}
	var known []canary.Known
	if err := json.Unmarshal(data, &known); err != nil {
		return nil, err
	}
	return known, nil
}
