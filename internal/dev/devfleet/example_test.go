package devfleet_test

import (
	"context"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// A region of three workers in this process: one is killed, and the others go on.
func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	f, err := real.Start(ctx, real.Config{Spec: devfleet.Spec{Regions: []fleet.Region{"iad"}, Workers: 3}})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer f.Close()
	nodes := f.Plan().In("iad")
	if err := f.Kill(ctx, nodes[2]); err != nil {
		fmt.Println(err)
		return
	}
	machine := &regionv1.Machine{Id: "m-1", App: "web", State: regionv1.MachineState_MACHINE_STATE_STARTED}
	answer, err := f.Daemon(nodes[0]).Publish(ctx, &regionv1.PublishRequest{Machines: []*regionv1.Machine{machine}})
	fmt.Println(answer.GetWritten().GetChanged(), err, f.Down())
	// Output: 1 <nil> [iad/iad-3]
}
