// Package debugbundle writes the archive for a bug report: the configuration, status, metrics, goroutines
// and latest log of some processes. A process that does not answer is no error: about.json in the
// archive lists what is missing.
package debugbundle

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// About is the content of about.json.
type About struct {
	Version string    `json:"version"` // version of the command
	At      int64     `json:"at_unix_ms"`
	Missing []Missing `json:"missing"`
}

// Missing is a file that the archive lacks.
type Missing struct {
	Of   string `json:"of"` // name of the process
	File string `json:"file"`
	Why  string `json:"why"`

	failed bool // the file should have been available
}

// Summary describes an archive that was written.
type Summary struct {
	Files     int
	Processes int       // that have answered
	Failed    []Missing // files that should have been available
}

// Err returns nil if the archive has all that it should have. The error has an exit code.
func (s Summary) Err() error {
	switch {
	case s.Processes == 0:
		return exit.With(exit.Unanswered, errors.New("no process answered"))
	case len(s.Failed) > 0:
		return exit.With(exit.Partial, errors.New("the bundle was written, but some files could not be collected"))
	}
	return nil
}

// Write asks the client's processes within its timeout, and writes their files to a new file at
// path. The version is that of the caller. After an error no archive is left.
func Write(ctx context.Context, c *client.Client, path, version string) (Summary, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	endpoints, err := c.Processes()
	if err != nil {
		return Summary{}, err
	}
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		err = fmt.Errorf("%s already exists: choose another name with --output", path)
	}
	if err != nil {
		return Summary{}, exit.With(exit.Usage, err)
	}
	parts, _ := client.All(endpoints, func(at client.Endpoint) (*part, error) { return collect(ctx, c, at), nil })

	var summary Summary
	files, about := map[string][]byte{}, About{version, time.Now().UnixMilli(), []Missing{}}
	for _, p := range parts {
		for name, data := range p.files {
			files[strings.Map(pathSafe, p.of)+"/"+name] = data
		}
		about.Missing = append(about.Missing, p.missing...)
		if len(p.files) > 0 {
			summary.Processes++
		}
	}
	files["about.json"], err = json.MarshalIndent(about, "", "  ")
	if err == nil {
		err = writeArchive(out, files, time.UnixMilli(about.At))
	}
	if err := errors.Join(err, out.Close()); err != nil {
		return Summary{}, errors.Join(fmt.Errorf("%s: %w", path, err), os.Remove(path))
	}
	summary.Files = len(files)
	summary.Failed = slices.DeleteFunc(about.Missing, func(m Missing) bool { return !m.failed })
	return summary, nil
}

// pathSafe replaces characters that would make an address several path
// elements.
func pathSafe(r rune) rune {
	if strings.ContainsRune(`/\: `, r) {
		return '-'
	}
	return r
}

// writeArchive writes files as a tar.gz archive with one top-level directory.
func writeArchive(to io.Writer, files map[string][]byte, at time.Time) error {
	z := gzip.NewWriter(to)
	t := tar.NewWriter(z)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		data := files[name]
		h := &tar.Header{Name: "firebreak-debug/" + name, Mode: 0o600, Size: int64(len(data)), ModTime: at}
		if err := t.WriteHeader(h); err != nil {
			return err
		}
		if _, err := t.Write(data); err != nil {
			return err
		}
	}
	return errors.Join(t.Close(), z.Close())
}
