package cli

import (
	"archive/tar"
	"bytes"
	"cmp"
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

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/trouble"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/survey"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

// bundle is the archive that `firebreak debug` writes: its files by name.
type bundle struct {
	files map[string][]byte
	about aboutBundle
}

// aboutBundle describes a bundle and lists what is missing.
type aboutBundle struct {
	Version string    `json:"version"` // version of the command
	At      int64     `json:"at_unix_ms"`
	Missing []missing `json:"missing"`
}

type missing struct {
	Of   string `json:"of"` // name of the process
	File string `json:"file"`
	Why  string `json:"why"`

	failed bool // the file should have been available
}

// ownFiles are the files that a process of this version sends if 'firebreak
// run' has started it.
var ownFiles = []string{"config.toml", "goroutines.txt", "log.txt", "metrics.txt"}

// maxBundled limits the files of one process, in bytes.
const maxBundled = 256 << 20

func (e *env) debugCommand() *cobra.Command {
	file := ""
	c := &cobra.Command{
		Use:   "debug",
		Short: "Collect configuration, logs and metrics for a bug report",
		Long: `Write an archive (tar.gz) for a bug report. It contains the configuration, status,
metrics, goroutines and latest log of a router (--router), of a region or global
node (--node, --socket), or of each process of the dev federation. It contains no
keys, tokens or machines, but names of apps and hosts.

about.json in the archive lists what is missing. Exit code 4: something is missing;
5: no process answered.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(c.Context(), e.client.Timeout())
			defer cancel()
			endpoints, err := e.client.Processes()
			if err != nil {
				return err
			}
			return e.debug(ctx, endpoints, cmp.Or(file, time.Now().UTC().Format("firebreak-debug-20060102-150405.tar.gz")))
		},
	}
	e.addTargetFlags(c, aRouter|aNode)
	e.addTimeoutFlag(c)
	c.Flags().StringVarP(&file, "output", "o", "", "file to write, which must not exist (default firebreak-debug-TIME.tar.gz here)")
	return c
}

func (e *env) debug(ctx context.Context, endpoints []client.Endpoint, file string) error {
	out, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return exit.With(exit.Usage, fmt.Errorf("%s is there already: give another name by --output", file))
	} else if err != nil {
		return exit.With(exit.Usage, err)
	}
	parts := make([]bundle, len(endpoints))
	var g errgroup.Group
	g.SetLimit(64)
	for i, p := range endpoints {
		g.Go(func() error { parts[i] = e.collect(ctx, p); return nil })
	}
	_ = g.Wait() // the errors are in parts
	all := bundle{map[string][]byte{}, aboutBundle{e.version, time.Now().UnixMilli(), []missing{}}}
	answered := 0
	for _, b := range parts {
		maps.Copy(all.files, b.files)
		all.about.Missing = append(all.about.Missing, b.about.Missing...)
		if len(b.files) > 0 {
			answered++
		}
	}
	if all.files["about.json"], err = json.MarshalIndent(all.about, "", "  "); err == nil {
		err = all.write(out)
	}
	if err = errors.Join(err, out.Close()); err != nil {
		return errors.Join(fmt.Errorf("%s: %w", file, err), os.Remove(file))
	}
	failed := false
	for _, m := range all.about.Missing {
		if m.failed {
			failed = true
			e.note("%s: no %s: %s", m.Of, m.File, m.Why)
		}
	}
	fmt.Fprintf(e.out, "%s: %d files of %d processes\n", file, len(all.files), answered)
	switch {
	case answered == 0:
		return exit.With(exit.Unanswered, errors.New("nobody answered"))
	case failed:
		return exit.With(exit.Partial, errors.New("something is missing"))
	}
	return nil
}

// collect fetches all files of one process.
func (e *env) collect(ctx context.Context, p client.Endpoint) bundle {
	own := map[string][]byte{}
	var b bundle
	lacks := func(file string, err error) {
		b.about.Missing = append(b.about.Missing, missing{File: file, Why: err.Error(), failed: true})
	}
	keep := func(file string, v any, err error) {
		if err == nil {
			own[file], err = json.MarshalIndent(v, "", "  ")
		}
		if err != nil {
			lacks(file, err)
		}
	}
	status := survey.Collect(ctx, e.client, []client.Endpoint{p}, true)
	survey.AddSwitches(ctx, e.client, status.Processes[:1])
	s := status.Processes[0]
	of := strings.TrimSpace(s.Role + " " + trouble.NodePath(s.Region, cmp.Or(s.Name, s.Address)))
	err := e.client.Ask(ctx, client.AnyRole, p, func(ctx context.Context, conn *client.Conn) error {
		at := conn.At
		keep("status.json", s, nil)
		if err := receiveFiles(ctx, conn, own); err != nil {
			lacks("configuration, metrics, goroutines and log", conn.Explain(err))
		} else {
			for _, file := range ownFiles {
				if len(own[file]) == 0 {
					b.about.Missing = append(b.about.Missing, missing{File: file, Why: "'firebreak run' did not start this process"})
				}
			}
		}
		if at.Role == "router" {
			for _, view := range []string{"fleet", "changes"} {
				var told json.RawMessage
				err := conn.Get(ctx, view, &told)
				keep(view+".json", told, err)
			}
		}
		return nil
	})
	if err != nil {
		lacks("answer", err)
	}
	for i := range b.about.Missing {
		b.about.Missing[i].Of = of
	}
	b.files = map[string][]byte{}
	for file, data := range own {
		b.files[strings.Map(pathSafe, of)+"/"+file] = data
	}
	return b
}

// pathSafe replaces characters that would make an address several path
// elements.
func pathSafe(r rune) rune {
	if strings.ContainsRune(`/\: `, r) {
		return '-'
	}
	return r
}

// receiveFiles stores the files that a process sends in a map.
func receiveFiles(ctx context.Context, conn *client.Conn, into map[string][]byte) error {
	s, err := conn.Admin().Debug(ctx, &adminpb.DebugRequest{})
	if err != nil {
		return err
	}
	for size := 0; ; {
		m, err := s.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if size += len(m.GetPart()); size > maxBundled {
			return fmt.Errorf("they are larger than %d MiB", maxBundled>>20)
		}
		if slices.Contains(ownFiles, m.GetFile()) { // into uses the names as paths, so accept only known ones
			into[m.GetFile()] = append(into[m.GetFile()], m.GetPart()...)
		}
	}
}

// write writes the files as a tar.gz archive with one top-level directory.
func (b bundle) write(to io.Writer) error {
	z := gzip.NewWriter(to)
	t := tar.NewWriter(z)
	for _, name := range slices.Sorted(maps.Keys(b.files)) {
		data := b.files[name]
		h := &tar.Header{Name: "firebreak-debug/" + name, Mode: 0o600, Size: int64(len(data)), ModTime: time.UnixMilli(b.about.At)}
		if err := t.WriteHeader(h); err != nil {
			return err
		}
		if _, err := io.Copy(t, bytes.NewReader(data)); err != nil {
			return err
		}
	}
	return errors.Join(t.Close(), z.Close())
}
