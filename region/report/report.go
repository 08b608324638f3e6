package report

import (
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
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
	retryAfterLost = 100 * time.Millisecond // pause before a report is repeated that lost to a higher timestamp
)

// Config configures a Core.
type Config struct {
	Fleet      string
	Region     fleet.Region
	Node       fleet.Worker
	Boot       uint64
	Generation appreport.Generation
	Globals    int // number of global nodes at the start; Listed adds and removes some
}
