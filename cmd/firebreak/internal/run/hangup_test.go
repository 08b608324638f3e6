package run_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// withSchema adds a schema directory with the file a.sql to a region node's
// configuration.
func withSchema(h *host, file, sql string) {
	h.t.Helper()
	dir := filepath.Join(h.dir, "schema")
	cfg, err := os.ReadFile(file)
	if err == nil {
		err = os.Mkdir(dir, 0o700)
	}
	if err != nil {
		h.t.Fatal(err)
	}
	h.write("schema/a.sql", sql)
	h.write(filepath.Base(file), fmt.Sprintf("schema = %q\n%s", dir, cfg))
}

// SIGHUP does not end the process. The process checks its files and logs the
// results.
func TestHangupIsAnsweredInTheLog(t *testing.T) {
	h := newHost(t)
	file, _, socket := h.region("w1", "")
	withSchema(h, file, "CREATE TABLE a (id TEXT NOT NULL PRIMARY KEY);")
	n := startNode(t, file, socket)
	n.eventually("the node has started", func() bool { return strings.Contains(n.errs.String(), "msg=started") })
	hangup := func(answers ...string) {
		t.Helper()
		before := len(n.errs.String())
		if err := n.cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		for _, want := range answers {
			n.eventually("the log says "+want, func() bool { return strings.Contains(n.errs.String()[before:], want) })
		}
	}
	hangup(`"SIGHUP: configuration file checked" changed=false`, `"SIGHUP: certificate checked" changed=false`, `"SIGHUP: schema files checked" changed=false`)

	good, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	h.write(filepath.Base(file), "locality = \"us-east\"\n"+string(good))
	hangup(`need a restart" keys=[locality]`)
	h.write(filepath.Base(file), string(good)+"\n[postgres]\nlisten = \"127.0.0.1:0\"\n")
	hangup(`need a restart" keys=[postgres.listen]`)
	h.write(filepath.Base(file), "localty = \"us-east\"\n"+string(good))
	hangup("the configuration file is invalid and the next start would fail", "did you mean")
	h.write(filepath.Base(file), strings.Replace(string(good), `node = "w1"`, `node = "w2"`, 1))
	hangup("the configuration file is invalid and the next start would fail", `says \"w2\"`)
	h.write(filepath.Base(file), string(good))

	cert, key, err := h.ca.Issue(identity.ID{Fleet: "acme", Role: identity.Node, Region: "iad", Name: "w1"}, nil, 2*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	h.write("w1.key", string(key))
	h.write("w1.pem", string(cert))
	h.write("schema/a.sql", "CREATE TABLE a (id TEXT PRIMARY KEY);")
	hangup(`SIGHUP: certificate`, `"SIGHUP: schema files are not loaded: the schema stays unchanged"`, "nullable-key")
	n.stop()
}
