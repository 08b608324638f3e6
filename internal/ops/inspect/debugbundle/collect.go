package debugbundle

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/statussurvey"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
)

// ownFiles are the files that a process sends if 'firebreak run' has started it.
var ownFiles = []string{"config.toml", "goroutines.txt", "log.txt", "metrics.txt"}

// maxBundled limits the files of one process, in bytes.
const maxBundled = 256 << 20

// part holds the files of one process.
type part struct {
	of      string // role and name of the process
	files   map[string][]byte
	missing []Missing
}

// collect fetches all files of one process.
func collect(ctx context.Context, c *client.Client, at client.Endpoint) *part {
	named := statussurvey.Collect(ctx, c, []client.Endpoint{at}, true).Processes[:1]
	statussurvey.AddSwitches(ctx, c, named)
	s := named[0]
	p := &part{
		of:    strings.TrimSpace(s.Role + " " + alarm.NodePath(s.Region, cmp.Or(s.Name, s.Address))),
		files: map[string][]byte{},
	}
	err := c.Ask(ctx, client.AnyRole, at, func(ctx context.Context, conn *client.Conn) error {
		p.addJSON("status.json", s, nil)
		p.addOwnFiles(ctx, conn)
		if conn.At.Role == client.Router {
			for _, view := range []string{"fleet", "changes"} {
				var answer json.RawMessage
				err := conn.Get(ctx, view, &answer)
				p.addJSON(view+".json", answer, err)
			}
		}
		return nil
	})
	if err != nil {
		p.fail("answer", err)
	}
	return p
}

// fail records that a file should have been available.
func (p *part) fail(file string, err error) {
	p.missing = append(p.missing, Missing{Of: p.of, File: file, Why: err.Error(), failed: true})
}

// addJSON adds a value as a file, unless err says that fetching it has failed.
func (p *part) addJSON(file string, v any, err error) {
	if err == nil {
		p.files[file], err = json.MarshalIndent(v, "", "  ")
	}
	if err != nil {
		p.fail(file, err)
	}
}

// addOwnFiles adds the files that the process sends itself.
func (p *part) addOwnFiles(ctx context.Context, conn *client.Conn) {
	if err := receiveFiles(ctx, conn, p.files); err != nil {
		p.fail("configuration, metrics, goroutines and log", conn.Explain(err))
		return
	}
	const why = "'firebreak run' did not start this process"
	for _, file := range ownFiles {
		if len(p.files[file]) == 0 {
			p.missing = append(p.missing, Missing{Of: p.of, File: file, Why: why})
		}
	}
}

// receiveFiles stores the files that a process sends in a map.
func receiveFiles(ctx context.Context, conn *client.Conn, into map[string][]byte) error {
	size := 0
	for m, err := range client.Messages(conn.Admin().Debug(ctx, &adminpb.DebugRequest{})) {
		if err != nil {
			return err
		}
		size += len(m.GetPart())
		if size > maxBundled {
			return fmt.Errorf("the files are larger than %d MiB", maxBundled>>20)
		}
		if slices.Contains(ownFiles, m.GetFile()) { // into uses the names as paths, so accept only known ones
			into[m.GetFile()] = append(into[m.GetFile()], m.GetPart()...)
		}
	}
	return nil
}
