package homewatch

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const reopenAfter = 5 * time.Second // a stream of questions that has failed

// answerQuestions answers the node of l until ctx ends. Its failures do not end the watch.
func (w *Watcher) answerQuestions(ctx context.Context, l *link) {
	for w.Answer != nil {
		_ = w.answerStream(ctx, l) // the watch reports the loss of the node
		if backoff.Wait(ctx, reopenAfter) != nil {
			return
		}
	}
}

func (w *Watcher) answerStream(ctx context.Context, l *link) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := regionv1.NewRegionServiceClient(l.conn).AnswerQuestions(ctx)
	if err != nil {
		return err
	}
	for {
		msg, err := stream.Recv()
		if err != nil {
			return err
		}
		_ = stream.Send(&regionv1.AnswerQuestionsRequest{Answer: w.Answer(ctx, msg.GetQuestion())}) // Recv returns the reason
	}
}
