package router

import (
	"encoding/json"
	"errors"
	"io/fs"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

// canariesName is the file in the data directory that says which canaries watch which apps.
const canariesName = "canaries.json"

// openCanaryFile makes a hub expect the canaries of the previous run, and returns the saver of
// the present ones.
func openCanaryFile(cfg Config, m *metrics, h *hub.Hub) *statefile.Saver {
	file := lastGoodFile(cfg, m, canariesName, "cannot save the list of canaries (proxies that try changes first)")
	known, err := readCanaries(file.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Logger.Error("cannot read the list of canaries (proxies that try changes first): until the canaries reconnect, changes go to all proxies immediately", "path", file.Path, "err", err)
	}
	h.Canaries(func(core *canary.Core) { core.Expect(known) })
	content := func(bool) []byte {
		var known []canary.Known
		h.Canaries(func(core *canary.Core) { known = core.Known() })
		for _, k := range known {
			slices.Sort(k.Apps) // so that the same canaries cause no write
		}
		data, _ := json.Marshal(known) // cannot fail: it has only strings and booleans
		return data
	}
	return &statefile.Saver{File: file, Content: content, Every: saveMachines, Costly: true}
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
