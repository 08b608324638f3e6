package status

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestTheStatusesOfAThousandNodesWithAlarmsFitInOneAnswer(t *testing.T) {
	text := strings.Repeat("x", 300)
	withAlarms := &regionv1.StatusResponse{Facts: &clusterv1.Facts{Gossip: &clusterv1.Gossip{Deaths: map[string]uint32{}}}}
	for i := range 16 {
		f, name := withAlarms.Facts, fmt.Sprint("a-long-name-of-a-worker-", i)
		withAlarms.Alarms, withAlarms.AlarmKinds = append(withAlarms.Alarms, text), append(withAlarms.AlarmKinds, "other")
		f.Alarms = append(f.Alarms, &clusterv1.Alarm{Text: text, Args: map[string]string{"detail": text}})
		f.Callers = append(f.Callers, &clusterv1.Caller{Role: "client", Name: name})
		f.Actions = append(f.Actions, &clusterv1.Action{AtUnixMs: int64(i), Text: name})
		f.Gossip.Deaths[name] = uint32(i)
	}
	for nodes, shortened := range map[int]bool{100: false, 1000: true} {
		answer := &regionv1.StatusResponse{}
		for range nodes {
			answer.Nodes = append(answer.Nodes, proto.CloneOf(withAlarms))
		}
		fitStatuses(answer.Nodes)
		first := answer.Nodes[0]
		if size := proto.Size(answer); size > rpc.MaxMessage || proto.Equal(first, withAlarms) == shortened {
			t.Errorf("%d nodes: %d bytes, and %d alarms of the first", nodes, size, len(first.Alarms))
		}
		if f := first.Facts; len(f.Alarms) == 0 || f.Actions[len(f.Actions)-1].AtUnixMs != 15 || f.Gossip.Deaths["a-long-name-of-a-worker-15"] != 15 {
			t.Errorf("%d nodes: an alarm, the latest action or the most deaths are missing: %v", nodes, f)
		}
	}
}
