package action

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

// maxRelayed is the bytes that actions may take in a gateway's answer with the statuses of its
// whole region. gRPC allows the answer 4 MiB.
const maxRelayed = 512 << 10

// Trim removes the oldest actions from statuses until the rest fit in maxRelayed. Each status
// gets an equal share, and what it does not need goes to the others.
func Trim[S interface{ GetFacts() *clusterv1.Facts }](statuses []S) {
	var all []*clusterv1.Facts
	for _, s := range statuses {
		if len(s.GetFacts().GetActions()) > 0 {
			all = append(all, s.GetFacts())
		}
	}
	slices.SortFunc(all, func(a, b *clusterv1.Facts) int { return cmp.Compare(len(a.GetActions()), len(b.GetActions())) })
	left := maxRelayed
	for i, f := range all {
		n, size := fitting(f.GetActions(), left/(len(all)-i))
		f.Actions = newest(f.GetActions(), n)
		left -= size
	}
}

// fitting returns how many of the newest actions fit in limit bytes, and their size.
func fitting(actions []*clusterv1.Action, limit int) (n, size int) {
	const framing = 3 // bytes of the tag and the length
	for _, a := range slices.Backward(actions) {
		next := size + proto.Size(a) + framing
		if next > limit {
			break
		}
		n, size = n+1, next
	}
	return n, size
}
