package installation

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/file/configfile"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// settingsHeading and the name of the original are the first line of saved settings.
const settingsHeading = "# Do not edit. At each start, 'firebreak run --settings' copies this from "

func settingsFile(configFile string) string { return configFile + ".settings" }

// SaveSettings keeps settings beside a role's configuration file, so that every command sees the values
// with which the process runs. Empty settings remove the saved ones.
func (l Layout) SaveSettings(role config.Role, s config.Settings) error {
	path := settingsFile(l.ConfigFile(role))
	text := append([]byte(settingsHeading+s.File+"\n"), s.Text...)
	old, err := configfile.ReadText(path)
	switch {
	case len(s.Text) == 0 && err != nil, bytes.Equal(old, text):
		return nil
	case len(s.Text) == 0:
		return os.Remove(path)
	}
	if err := l.Owner.makeReadable(l.Config); err != nil {
		return err
	}
	return identity.ReplaceFile(path, text, 0o600)
}

// ApplySettings lays the saved settings of a configuration file over its values.
func ApplySettings(configFile string, f config.File) error {
	text, err := configfile.ReadText(settingsFile(configFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	first, rest, _ := strings.Cut(string(text), "\n")
	return config.Settings{File: strings.TrimPrefix(first, settingsHeading), Text: []byte(rest)}.Apply(f)
}
