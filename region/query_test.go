package region_test

import (
	"fmt"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// newestEnd returns the age of the newest end that a query about an app reports.
func (n *node) newestEnd(app string) (ms int64, err error) {
	n.t.Helper()
	s, err := n.daemon.Query(minute(n.t), &regionv1.QueryRequest{Sql: `SELECT 1`, App: app}, grpc.WaitForReady(true))
	for err == nil {
		var r *regionv1.QueryResponse
		if r, err = s.Recv(); r.GetEnd() != nil {
			return r.GetEnd().GetNewestEndAgeMs(), nil
		}
	}
	return 0, err
}

// In a busy region some machine always ends, so a query about one app reports the
// newest end of that app.
func TestAnswerAboutAnAppCarriesTheAgeOfThatAppsNewestEnd(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1")
	n := c.nodes["w1"]
	n.publish(mach("m1", "web"), mach("m2", "db"))
	if _, err := n.daemon.Withdraw(minute(t), &regionv1.WithdrawRequest{Ids: []string{"m1"}}); err != nil {
		t.Fatal(err)
	}
	// No machine of db has ended. For ends before its start, the node reports the time
	// of its start.
	eventually(t, "the end is seen", func() bool {
		web, err := n.newestEnd("web")
		db, err2 := n.newestEnd("db")
		anything, err3 := n.newestEnd("")
		return err == nil && err2 == nil && err3 == nil && web < db && anything < db
	})
	if _, err := n.newestEnd("No App"); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a name that is none = %v, want INVALID_ARGUMENT", err)
	}
}

func TestSQLShowsAMissingObjectAsJSONAndTheAPIAsEmpty(t *testing.T) {
	t.Parallel()
	n := newCluster(t, "w1").nodes["w1"]
	labeled := mach("m2", "db")
	labeled.Metadata = `{"team":"shop"}`
	n.publish(mach("m1", "web"), labeled)
	for sql, want := range map[string]string{
		`SELECT metadata ->> '$.team', json_type(resources) FROM fleet_current ORDER BY id`:  "[[? object] [shop object]]",
		`SELECT metadata ->> '$.team', json_type(resources) FROM fleet_machines ORDER BY id`: "[[? object] [shop object]]",
		`SELECT count(capacity ->> '$.cpus') FROM fleet_workers`:                             "[[0]]",
		`SELECT metadata FROM fleet_machines WHERE id = 'm1'`:                                "[[{}]]",
	} {
		if rows, _, err := n.query(sql); err != nil || fmt.Sprint(rows) != want {
			t.Errorf("%s gives %v, %v; want %s", sql, rows, err, want)
		}
	}
	eventually(t, "the API has the machine", func() bool { return len(n.list("web")) == 1 })
	if m := n.list("web")[0]; m.Metadata != "" || m.Resources != "" {
		t.Errorf("the API shows %v", m)
	}
}

// A daemon that lists {} reads empty text back, and so may publish it at each comparison.
func TestPublishingAnEmptyObjectAgainWritesNothing(t *testing.T) {
	t.Parallel()
	n := newCluster(t, "w1").nodes["w1"]
	m := mach("m1", "web")
	n.publish(m)
	m.Metadata = "{}"
	m.Resources = "{}"
	answer, err := n.daemon.Publish(minute(t), &regionv1.PublishRequest{Machines: []*regionv1.Machine{m}})
	if err != nil || answer.GetWritten().GetChanged() != 0 {
		t.Errorf("got %v, %v; want no changed row", answer, err)
	}
}
