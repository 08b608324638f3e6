//go:build integration

package sqlite

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/testkit/diskfault"
)

func TestASlowPeerDoesNotFillASmallDisk(t *testing.T) {
	const disk = 120e6
	dir := diskfault.MountTmpfsOf(t, filepath.Join(t.TempDir(), "disk"), disk).Dir
	tables, err := sqlfile.ParseSQL(testSchema)
	if err != nil {
		t.Fatal(err)
	}
	db, err := Open(t.Context(), Config{
		Path: filepath.Join(dir, "node.db"), Fleet: "test", Cluster: "region/iad", Node: "w1",
		Tables: tables, Durability: OS, Limits: Patient(Limits{}),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	if err := db.putRow(t, smallRow("w1", 1)); err != nil {
		t.Fatal(err)
	}
	answer := db.answerPeer(t)
	value := make([]byte, 30_000)
	for i := range int(disk) / len(value) {
		rand.Read(value)
		row := smallRow("w1", 1)
		row[2] = record.Of(hex.EncodeToString(value[:len(value)/2]))
		if err := db.putRow(t, row); err != nil {
			t.Fatalf("write %d, with a log of %d bytes: %v", i, db.LogBytes(), err)
		}
		if i%100 == 0 {
			db.checkpointLog()
		}
	}
	if _, err := answer.Next(1); !errors.Is(err, errGaveWay) {
		t.Errorf("the peer's answer: %v", err)
	}
}
