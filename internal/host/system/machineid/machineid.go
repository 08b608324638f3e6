// Package machineid tells this machine from another one that runs a copy of its disk.
package machineid

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"
)

// Variable names the environment variable that replaces /etc/machine-id. An empty value means that
// the machine has no id.
const Variable = "FIREBREAK_MACHINE_ID"

const tmpfsMagic = 0x01021994

// ID is the id of a machine.
type ID struct {
	Text string // empty if the machine has none

	// Transient means that the id is only in memory. That is so early in the first boot, and in
	// every boot if /etc is read-only.
	Transient bool
}

// Lasting returns the text to record for a later boot, or "".
func (id ID) Lasting() string {
	if id.Transient {
		return ""
	}
	return id.Text
}

// Contradicts reports whether a recorded id is that of another machine. A missing id shows nothing.
func (id ID) Contradicts(recorded string) bool {
	return id.Text != "" && recorded != "" && id.Text != recorded
}

// Read returns the id of this machine.
func Read() ID {
	if text, ok := os.LookupEnv(Variable); ok {
		return ID{Text: strings.TrimSpace(text)}
	}
	return readBelow("/")
}

var valid = regexp.MustCompile(`^[0-9a-f]{32}$`)

// readBelow trusts the file only where systemd has booted, and neither Docker nor Podman has started it.
// In an application's container the file comes from the image or the host, and a volume outlasts both.
// A system container, as of LXC or systemd-nspawn, counts as a machine.
func readBelow(root string) ID {
	exists := func(path string) bool {
		_, err := os.Stat(filepath.Join(root, path))
		return err == nil
	}
	path := filepath.Join(root, "etc/machine-id")
	data, _ := os.ReadFile(path) // a missing file gives no valid text
	text := strings.TrimSpace(string(data))
	if !valid.MatchString(text) || !exists("run/systemd/system") || exists(".dockerenv") || exists("run/.containerenv") {
		return ID{}
	}
	var on unix.Statfs_t
	return ID{Text: text, Transient: unix.Statfs(path, &on) == nil && on.Type == tmpfsMagic}
}
