package follow

import regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"

// Hello returns the first request of a reader's stream to a node. The rules need the workers' positions.
func Hello(client string) *regionv1.WatchRequest {
	hello := &regionv1.WatchHello{Client: client, WorkerPositions: true, Bundles: true}
	return &regionv1.WatchRequest{Part: &regionv1.WatchRequest_Hello{Hello: hello}}
}

// Requests has a reader's further requests that are not sent yet.
type Requests []*regionv1.WatchRequest

// Add requests an interest, which begins with a list.
func (r *Requests) Add(interest *regionv1.WatchInterest) {
	*r = append(*r, &regionv1.WatchRequest{Part: &regionv1.WatchRequest_Add{Add: interest}})
}

// Remove ends an interest.
func (r *Requests) Remove(id uint64) {
	*r = append(*r, &regionv1.WatchRequest{Part: &regionv1.WatchRequest_Remove{Remove: id}})
}
