package proof

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	loopRows   = 100
	loopApp    = "jobs"
	loopSchema = `CREATE TABLE jobs (worker TEXT NOT NULL, id TEXT NOT NULL, metadata TEXT, PRIMARY KEY (worker, id));`
)

// method is a way in which a loop writes.
type method struct {
	name  string
	table string
	batch int // rows of one write
	write func(l *loop, ctx context.Context, row, attempt int) error
}

var (
	byUpdate  = method{"UPDATE of all rows", "jobs", loopRows, (*loop).update}
	byDelete  = method{"DELETE, INSERT", "jobs", 1, (*loop).reinsert}
	byPublish = method{"publish", "fleet_machines", 1, (*loop).publish}
)

// loop is a client that rewrites its rows as fast as its node answers. Not safe for concurrent use.
type loop struct {
	method
	node     devfleet.Node
	client   regionv1.RegionServiceClient
	size     int
	attempts [loopRows]int // the last acknowledged one of each row
}

// payload returns JSON of almost this size that compresses poorly. Two attempts of a row
// differ only in their numbers.
func payload(size, row, attempt int) string {
	noise := make([]byte, (size-32)/4*3)
	_, _ = rand.NewChaCha8([32]byte{byte(row)}).Read(noise) // never fails
	return fmt.Sprintf(`{"attempt":%d,"state":"%s"}`, attempt, base64.StdEncoding.EncodeToString(noise))
}

func (l *loop) id(row int) string { return fmt.Sprintf("job-%s-%02d", l.node.Name, row) }

// run writes until stop ends, and at least two attempts of each row. It abandons no write unless ctx ends.
func (l *loop) run(ctx, stop context.Context) error {
	for row := 0; stop.Err() == nil || l.attempts[row] < 2; row = (row + l.batch) % loopRows {
		if err := l.write(l, ctx, row, l.attempts[row]+1); err != nil {
			return fmt.Errorf("the loop at %v: %w", l.node, err)
		}
		for i := range l.batch {
			l.attempts[row+i]++
		}
	}
	return nil
}

func (l *loop) exec(ctx context.Context, sql string, args ...string) error {
	statement := &regionv1.Statement{Sql: sql}
	for _, arg := range args {
		statement.Args = append(statement.Args, &clusterv1.Value{Kind: &clusterv1.Value_Text{Text: []byte(arg)}})
	}
	_, err := l.client.Exec(ctx, &regionv1.ExecRequest{Statements: []*regionv1.Statement{statement}})
	return err
}

func (l *loop) insert(ctx context.Context, row, attempt int) error {
	return l.exec(ctx, "INSERT INTO jobs VALUES (?, ?, ?)", string(l.node.Name), l.id(row), payload(l.size, row, attempt))
}

func (l *loop) update(ctx context.Context, _, attempt int) error {
	if attempt > 1 {
		const sql = "UPDATE jobs SET metadata = json_set(metadata, '$.attempt', json(?)) WHERE worker = ?"
		return l.exec(ctx, sql, fmt.Sprint(attempt), string(l.node.Name))
	}
	for row := range loopRows {
		if err := l.insert(ctx, row, attempt); err != nil {
			return err
		}
	}
	return nil
}

func (l *loop) reinsert(ctx context.Context, row, attempt int) error {
	if err := l.exec(ctx, "DELETE FROM jobs WHERE worker = ? AND id = ?", string(l.node.Name), l.id(row)); err != nil {
		return err
	}
	return l.insert(ctx, row, attempt)
}

func (l *loop) publish(ctx context.Context, row, attempt int) error {
	_, err := l.client.Publish(ctx, &regionv1.PublishRequest{Machines: []*regionv1.Machine{{
		Id: l.id(row), App: loopApp, State: regionv1.MachineState_MACHINE_STATE_STARTED,
		Addresses: []string{"127.0.0.1"}, Metadata: payload(l.size, row, attempt),
	}}})
	return err
}

// check returns an error unless values has the last value of each row, by id.
func (l *loop) check(values map[string]string) error {
	for row, attempt := range l.attempts {
		if got := values[l.id(row)]; got != payload(l.size, row, attempt) {
			return fmt.Errorf("row %s begins with %.20q, want attempt %d", l.id(row), got, attempt)
		}
	}
	return nil
}

// read returns the values of the method's table at a node, by id.
func (m method) read(ctx context.Context, node regionv1.RegionServiceClient) (map[string]string, error) {
	values := map[string]string{}
	stream, err := node.Query(ctx, &regionv1.QueryRequest{Sql: "SELECT id, metadata FROM " + m.table})
	for err == nil {
		var part *regionv1.QueryResponse
		part, err = stream.Recv()
		for _, row := range part.GetRows() {
			values[string(row.Values[0].GetText())] = string(row.Values[1].GetText())
		}
	}
	if !errors.Is(err, io.EOF) {
		return nil, err
	}
	return values, nil
}
