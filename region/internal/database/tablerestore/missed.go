package tablerestore

import (
	"context"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// maxDelay is how long a write may need to reach a checkpoint of a healthy node. Checkpoints in object
// storage are 5 s apart.
const maxDelay = 7 * time.Second

// checkMissed records in each result which writes from before a time the checkpoint lacks. It returns an
// error if the checkpoint's node was behind: the restore would undo writes that the user wants to keep.
func (r *Restorer) checkMissed(ctx context.Context, c *sqlite.Comparison, repairs []*repair, from downloaded, at time.Time) error {
	due := at.Add(-maxDelay)
	if from.merged { // every node has such gaps between its older checkpoints
		due = from.moment.Add(-maxDelay)
	}
	for _, p := range repairs {
		missed, err := c.Missed(ctx, p.table, at)
		switch {
		case err != nil:
			return err
		case missed.Count == 0:
			continue
		case missed.First.Before(due) && !p.request.GetAllowMissed():
			return r.behindError(from, p.Table, missed)
		}
		p.result.Missed = missed.Count
		p.result.MissedSinceUnixMs = missed.First.UnixMilli()
	}
	return nil
}

// behindError names the node that made the oldest missed write, because that node has had it at once.
func (r *Restorer) behindError(from downloaded, table string, missed sqlite.Missed) error {
	other := "on another node of the region"
	if missed.Writer != from.node {
		other = fmt.Sprintf("with --node %s/%s", r.region(), missed.Writer)
	}
	return fmt.Errorf("nothing was written, because node %s was behind at that time: its checkpoint from %s lacks writes to table %s "+
		"that were made from %s on. Run the command %s. "+
		"If no node has a better checkpoint, or the clock of %s was slow, add --allow-missed to restore without those writes",
		from.node, chain.FormatTime(from.moment), table, chain.FormatTime(missed.First), other, missed.Writer)
}
