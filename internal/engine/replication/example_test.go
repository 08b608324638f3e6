package replication_test

import (
	"context"
	"fmt"
	"log"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// Node b misses a changeset of node a. The next one tells it so: it asks a, and gets
// both.
func Example() {
	ctx := context.Background()
	a, b := openStore("a"), openStore("b")
	core := replication.New(b.Received, 1, 0)

	// sync does what the core of b wants done next.
	sync := func() {
		now := core.Wake()
		core.Tick(now)
		peer := core.Ready().Sync
		fmt.Printf("b asks %s\n", peer)
		fetch(ctx, b, a)
		core.Synced(now, peer, true)
	}
	core.Connected("a")
	sync() // a new peer may have anything

	var pushed []record.Changeset
	a.OnCommit(func(c record.Changeset) { pushed = append(pushed, c) })
	write(ctx, a, "m1")
	write(ctx, a, "m2")

	outcomes, err := b.Push(ctx, pushed[1:]) // the first is lost on the way
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("came too early:", outcomes[0].Status == store.Early)
	core.Early(0, pushed[1].Position())
	sync()
	fmt.Println("b has all of a:", b.Received().At("a") == a.Received().At("a"))
	// Output:
	// b asks a
	// came too early: true
	// b asks a
	// b has all of a: true
}

// openStore returns the empty store of a node.
func openStore(node record.Node) *memstore.Store {
	tables, err := sqlfile.ParseSQL(`
		-- firebreak: owned by node
		CREATE TABLE machines (node TEXT NOT NULL, id TEXT NOT NULL, PRIMARY KEY (node, id));`)
	if err != nil {
		log.Fatal(err)
	}
	s, err := memstore.Open(memstore.Config{Fleet: "example", Cluster: "region/iad", Node: node, Tables: tables})
	if err != nil {
		log.Fatal(err)
	}
	return s
}

// write has a node write a machine of its own.
func write(ctx context.Context, s *memstore.Store, id string) {
	_, err := s.Update(ctx, func(tx store.Tx) error {
		return tx.Put("machines", store.Row{record.Of(string(s.Incarnation().Node)), record.Of(id)})
	})
	if err != nil {
		log.Fatal(err)
	}
}

// fetch brings to a store all that another has beyond it.
func fetch(ctx context.Context, to, from *memstore.Store) {
	snapshot, err := from.Snapshot(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer snapshot.Close()
	answer, err := snapshot.Answer(store.Question{Have: to.Received()})
	if err != nil {
		log.Fatal(err)
	}
	receiver := to.Receive(store.Sync)
	for page, err := answer.Next(1 << 20); err == nil; page, err = answer.Next(1 << 20) {
		if err := receiver.Take(ctx, page); err != nil {
			log.Fatal(err)
		}
	}
}
