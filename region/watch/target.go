package watch

import (
	"errors"
	"fmt"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func (s *session) checkTarget(req *regionv1.WatchInterest) (Target, error) {
	id := req.GetId()
	switch {
	case id == 0:
		return Target{}, errors.New("interest id 0 is reserved for the stream itself: choose another id")
	case s.interests[id] != nil || s.findList(id) != nil:
		return Target{}, fmt.Errorf("interest id %d is already in use on this stream", id)
	case req.GetRoutedApps(), req.GetAppNames():
		return Target{}, nil
	case len(s.interests) >= MaxInterests:
		return Target{}, fmt.Errorf("interest limit reached (%d per stream): open another stream", MaxInterests)
	}
	switch w := req.GetWhat().(type) {
	case *regionv1.WatchInterest_App:
		app := fleet.App(w.App)
		return Target{App: app}, app.Check()
	case *regionv1.WatchInterest_Table:
		return s.checkTable(w.Table, nil)
	case *regionv1.WatchInterest_Key:
		if len(w.Key.GetKey()) == 0 {
			return Target{}, errors.New("the key is empty: give at least one column value")
		}
		return s.checkTable(w.Key.GetTable(), w.Key.GetKey())
	}
	return Target{}, errors.New("an interest (subscription) must name an app, a table or a key")
}

// checkTable validates the name of a table and, if key is not nil, the key of a row.
func (s *session) checkTable(name string, key []*clusterv1.Value) (Target, error) {
	if s.tablesDenied != nil && !strings.HasPrefix(name, "fleet_") {
		return Target{}, s.tablesDenied
	}
	var names []string
	for _, t := range s.Reader.Store.Tables() {
		if names = append(names, t.Name); t.Name != name {
			continue
		}
		what := Target{Table: name}
		if key == nil {
			return what, nil
		}
		if len(key) != len(t.Key) {
			return Target{}, fmt.Errorf("the key of table %s has %d columns, not %d", name, len(t.Key), len(key))
		}
		vals := make([]record.Value, len(key))
		for i, v := range key {
			vals[i] = sqlvalue.FromProto(v)
		}
		k, err := record.EncodeKey(vals...)
		what.Key = k
		return what, err
	}
	return Target{}, fmt.Errorf("there is no replicated table %q; the tables are %q", name, names)
}
