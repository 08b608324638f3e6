package installation

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// Files in a data directory.
const (
	// LockFile is locked by the process that uses the directory, and has its process id.
	LockFile = "process.lock"
	// OwnerFile names the node to which the directory belongs. No other role, node, region or fleet
	// may use it.
	OwnerFile = "owner"

	// IssuerDir is the directory in which a global node keeps the issuing key.
	IssuerDir = "_issuer"

	leftFile = "left" // the process has been taken out of its fleet
)

// OwnerText returns the content of the owner file. It does not distinguish nodes from gateways,
// because a node may become a gateway.
func OwnerText(id identity.ID) string {
	cluster := id.Role.String()
	if id.Region != "" {
		cluster = "region " + id.Region
	}
	return fmt.Sprintf("fleet %s, %s, node %s", id.Fleet, cluster, id.Name)
}

// InUse reports whether a process runs with a data directory.
func InUse(data string) bool {
	f, err := os.Open(filepath.Join(data, LockFile))
	if err != nil {
		return false
	}
	defer f.Close()
	return errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// ReseededTo returns the generation of a region node's scheduled or last reseed, or "".
func ReseededTo(data string) string {
	for _, name := range []string{"reseed.json", "life.json"} { // package region/reseed writes them
		var state struct{ Generation string }
		if text, err := os.ReadFile(filepath.Join(data, name)); err == nil && json.Unmarshal(text, &state) == nil {
			return state.Generation
		}
	}
	return ""
}

// HasLeft reports whether the process of a data directory has been taken out of its fleet.
func HasLeft(data string) bool {
	_, err := os.Stat(filepath.Join(data, leftFile))
	return err == nil
}

// SetLeft sets what HasLeft reports. It does nothing if there is no such directory.
func SetLeft(data string, left bool) (err error) {
	if path := filepath.Join(data, leftFile); left {
		err = identity.ReplaceFile(path, []byte("This process has left its fleet.\n"), 0o640)
	} else if HasLeft(data) {
		err = os.Remove(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// ClaimData makes a data directory usable for a process that joins for the first time. It renames
// that of a process that has left, and returns the new path. It refuses that of another node.
func ClaimData(data string, id identity.ID) (movedTo string, err error) {
	aside := data + ".left-" + time.Now().UTC().Format("20060102-150405")
	if HasLeft(data) {
		if err := os.Rename(data, aside); err != nil {
			return "", fmt.Errorf("%s has the data of a process that left its fleet: empty the directory, and try again (%w)", data, err)
		}
		return aside, nil
	}
	text, _ := os.ReadFile(filepath.Join(data, OwnerFile)) // the process reports a file that it cannot read
	if had := strings.TrimSpace(string(text)); had != "" && had != OwnerText(id) {
		return "", exit.Usagef("%s has the data of %s, but this process is %s: move the directory away with 'mv %[1]s %[4]s'",
			data, had, OwnerText(id), aside)
	}
	return "", nil
}
