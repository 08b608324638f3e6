package web

import (
	"sync"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// watched documents the events of a watch. Each has the region and one of the other fields.
type watched struct {
	Region    string                `json:"region"`
	App       string                `json:"app,omitempty"` // only in a watch of all apps
	Machine   *regionv1.Machine     `json:"machine"`       // added or changed
	Gone      *regionv1.MachineGone `json:"gone"`          // ended, or no longer part of the app
	Reset     *routerv1.RegionReset `json:"reset"`         // the region's machines follow; forget those that do not
	Synced    *struct{}             `json:"synced"`        // all machines of the region were sent
	Status    *covered              `json:"status"`        // the region's coverage from now on
	AppSynced *covered              `json:"app_synced"`    // all regions have answered; their coverage
	List      *routerv1.ListStatus  `json:"list"`          // whether the list of regions is current
	Left      *struct{}             `json:"left"`          // only in a watch of all apps: no region runs the app
	Settled   *struct{}             `json:"settled"`       // the end of a batch of changes
}

const (
	batchQuiet = 100 * time.Millisecond // a batch ends after this time without an event
	batchMost  = time.Second            // a batch ends after this time in any case
)

// eventBatch sends events and marks the end of each batch. A client that writes a
// configuration file can then do so once per batch, for example when a worker with 50
// machines fails.
type eventBatch struct {
	sendEvent func(name string, data []byte) error // sends an event

	mu     sync.Mutex // held while an event is sent
	timer  *time.Timer
	begun  time.Time // when the batch began; zero if none is open
	closed bool
}

// send sends an event and schedules the mark for the end of the batch.
func (b *eventBatch) send(name string, data []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.sendEvent(name, data); err != nil {
		return err
	}
	if b.begun.IsZero() {
		b.begun = time.Now()
	}
	wait := min(batchQuiet, time.Until(b.begun.Add(batchMost)))
	if b.timer != nil {
		b.timer.Reset(wait)
		return nil
	}
	b.timer = time.AfterFunc(wait, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if !b.closed && !b.begun.IsZero() {
			b.begun = time.Time{}
			_ = b.sendEvent("settled", []byte(`{"settled":{}}`)) // the next event fails with the same error
		}
	})
	return nil
}

// close stops the marks. After it returns, nothing is sent.
func (b *eventBatch) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	if b.timer != nil {
		b.timer.Stop()
	}
}
