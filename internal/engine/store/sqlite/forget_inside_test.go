package sqlite

import (
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// What is known of a node that is forgotten goes, but for the name of its start where a
// row still has it.
func TestForgottenNodesLeaveTheirRowsAlone(t *testing.T) {
	db := openInside(t, Config{})
	const hosts, each = 2000, 100
	var cs []record.Changeset
	for i := range hosts {
		w := record.Incarnation{Node: record.Node(fmt.Sprint("host", i)), Boot: uint64(1000 + i), Bits: 1}
		id := "all" // the next host writes it again
		if i%each == 0 {
			id = fmt.Sprint("of", i)
		}
		r, err := db.Tables()[1].Record(store.Row{record.Of(id), record.Of("x"), record.Of(7)}, record.TimestampOrder(hlc.Timestamp(i+1)<<16))
		if err != nil {
			t.Fatal(err)
		}
		gone := w
		gone.Boot++
		cs = append(cs, record.Changeset{Incarnation: w, Sequence: 1, Records: []record.Record{r}}, record.Changeset{Incarnation: gone})
	}
	if _, err := db.Push(t.Context(), cs); err != nil {
		t.Fatal(err)
	}
	scriptLocked(t, db, `DELETE FROM _fb_log`)
	if err := db.ForgetNodes(t.Context(), 200, "peer"); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		sql         string
		least, most int64
	}{
		{`SELECT count(*) FROM _fb_nodes`, 100, 200},
		{`SELECT count(*) FROM _fb_writers`, 200, 500},
		{`SELECT count(*) FROM _fb_changes WHERE writer LIKE 'host%'`, hosts/each + 1, hosts/each + 1},
	} {
		if err := db.writer.locked(func() error {
			r, err := db.writer.c.Row(x.sql)
			if err == nil && (r[0].Int < x.least || r[0].Int > x.most) {
				t.Errorf("%s: %v, want %d to %d", x.sql, r, x.least, x.most)
			}
			return err
		}); err != nil {
			t.Errorf("%s: %v", x.sql, err)
		}
	}
	if err := db.writer.locked(func() error {
		have, err := db.Received(), db.writer.reload()
		if err == nil && db.writer.st.have.Digest() != have.Digest() {
			t.Errorf("read anew, it has received %v, and had %v", db.writer.st.have, have)
		}
		return err
	}); err != nil {
		t.Error(err)
	}
}
