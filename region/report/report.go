// Package report decides what a region reports to the global nodes: which apps have
// machines in the region, the addresses of its gateways, and that these reports still
// hold.
//
// The reports depend only on the region's rows and on the records that the global nodes
// already hold of this region. A reporter that has just started, or a second one,
// therefore sends only what is missing. Updates that change no app's class send
// nothing. Sending a record twice, or from two nodes, is harmless.
//
// Core guarantees:
//
//   - The first machine of an app is reported at once; every other change after it has
//     lasted for Hold.
//   - A node that is not fit never lowers or withdraws a class, nor does any node while
//     two reporters of the region are confirmed.
//   - While another reporter is confirmed, the region's record is replaced only to correct
//     its gateways, and only if that reporter is a gateway that this node knows, or evicted.
//   - A withdrawal keeps the stamp of its first report until the global node accepts
//     it. Withdrawals are sent in the order in which the brake judges them.
//   - The gateway with the highest rendezvous hash among the live fit ones reports. The
//     next one takes over after the global nodes have shown no confirmed reporter for
//     Takeover.
//   - While no gateway is fit, one that was fit before continues. It raises classes but
//     never lowers them, and marks its confirmations with Alone. Without a reporter,
//     every answer of the whole fleet would be partial.
//   - While another reporter is confirmed, a node that is not fit does not raise a class
//     that another node has reported since the class last changed here.
//   - The digest of a confirmation includes every app that has a claim, even if the
//     global node lacks it.
//
// Core does no I/O and reads no clock. Package reporter drives it.
package report

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
)

// These durations control when a reporter sends.
const (
	Hold         = 5 * time.Second  // a change must last this long before it is reported, except for an app's first machine
	Takeover     = 10 * time.Second // without a confirmed reporter, the nth gateway in order takes over after n times this duration
	CorrectAfter = 15 * time.Second // corrects classes that change too often to last for Hold, and repeats withdrawals
	ResendAfter  = 5 * time.Second  // repeats a record that the global node accepted and does not show
	AvoidFor     = 10 * time.Second // avoids a global node that refused a report
	PauseFor     = 30 * time.Second // pauses reporting after two global nodes refused; doubles each time, up to 16 times
)

// Batch is the maximum number of presence records in a message.
const Batch = 500

const (
	maxUnanswered  = 4                // messages that the ingress may leave unanswered
	answerTimeout  = 30 * time.Second // without an answer for this long, another ingress is chosen
	forgetEvery    = time.Hour
	retryAfterLost = 100 * time.Millisecond // pause before a report is repeated that lost to a higher stamp
)

// Config configures a Core.
type Config struct {
	Fleet      string
	Region     fleet.Region
	Node       fleet.Worker
	Boot       uint64
	Generation presence.Generation
	Globals    int // number of global nodes at the start; Listed adds and removes some
}
