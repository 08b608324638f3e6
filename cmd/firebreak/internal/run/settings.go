package run

import (
	"fmt"
	"log/slog"
	"os"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// prepare does what must precede joining, which can take long: it protects the keys, opens the port for
// probes, and saves the settings. settingsFile may be empty.
func (j *joined) prepare(settingsFile string, probes *probePort, log *slog.Logger) error {
	if err := j.Layout.ProtectKeys(); err != nil {
		log.Warn("other users can read this process's keys: run it as the user that owns them", "err", err)
	}
	settings, err := readSettings(settingsFile)
	address := ""
	if err == nil {
		address, err = settings.Probes(j.Token.Role)
	}
	if err != nil {
		return exit.With(exit.Config, fmt.Errorf("--settings:\n%w", err))
	}
	if err := probes.open(address, log); err != nil {
		return err
	}
	if err := j.Layout.SaveSettings(j.Token.Role, settings); err != nil {
		return explainDirError(j.Layout.Config, err)
	}
	return nil
}

func readSettings(file string) (config.Settings, error) {
	if file == "" {
		return config.Settings{}, nil
	}
	text, err := configfile.ReadText(file)
	if err != nil {
		return config.Settings{}, err
	}
	return config.ExpandSettings(file, text, os.Getenv)
}
