package gossip

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Status byte of an answer.
const (
	answerOK     byte = 0 // followed by the answer
	answerFailed byte = 1 // followed by the error text
	answerBusy   byte = 2 // too many questions of this peer are being answered
)

const maxErrorText = 4 << 10

// askStream is a stream for questions, one after the other. It is reused, because a new
// stream costs two more packets and an idle cluster mostly sends questions.
type askStream struct {
	stream *quicgo.Stream
	reader *bufio.Reader
	used   bool // it was used for an earlier question
}

// maxIdleStreams limits the streams that a link keeps for later questions.
const maxIdleStreams = 2

// Ask implements [mesh.Mesh]. If the peer's handler returns an error, Ask returns one with
// its text.
func (m *Mesh) Ask(ctx context.Context, to record.Node, question []byte) ([]byte, error) {
	answer, err := ask(ctx, m.peers.usableLinkTo(to), question)
	result := "ok"
	if err != nil {
		result = "failed"
		err = fmt.Errorf("request to %s: %w", to, err)
	}
	m.metrics.asks.WithLabelValues(result).Inc()
	return answer, err
}

// ask sends a question over l, which may be nil.
func ask(ctx context.Context, l *link, question []byte) ([]byte, error) {
	if len(question) > mesh.MaxFrame {
		return nil, fmt.Errorf("request of %d bytes is over the limit of %d", len(question), mesh.MaxFrame)
	}
	if l == nil {
		return nil, mesh.ErrNoPeer
	}
	for {
		a, err := l.openAskStream(ctx)
		if err != nil {
			return nil, err
		}
		status, body, err := a.exchange(ctx, question)
		switch {
		case err == nil:
			l.keepStream(a)
			return decodeAnswer(status, body)
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case !a.used || !l.alive():
			return nil, err
		}
		// The peer closed this stream after its last answer: try another one.
	}
}

// openAskStream returns an idle stream or opens a new one.
func (l *link) openAskStream(ctx context.Context) (*askStream, error) {
	select {
	case a := <-l.idleStreams:
		return a, nil
	default:
	}
	s, err := l.conn.OpenStreamSync(ctx)
	if err != nil {
		return nil, err
	}
	return &askStream{stream: s, reader: bufio.NewReaderSize(s, askBuffer)}, nil
}

// askBuffer is the size of a stream's read buffer: enough for most answers of an idle
// cluster.
const askBuffer = 256

// keepStream keeps a stream for the next question, or closes it.
func (l *link) keepStream(a *askStream) {
	select {
	case l.idleStreams <- a:
	default:
		_ = a.stream.Close() // fails only on a cancelled stream
		a.stream.CancelRead(0)
	}
}

// exchange sends a question and reads the status and body of the answer. After an error the
// stream cannot be used any more.
func (a *askStream) exchange(ctx context.Context, question []byte) (status byte, body []byte, err error) {
	stop := context.AfterFunc(ctx, func() { abort(a.stream) })
	defer func() {
		if !stop() && err == nil {
			err = ctx.Err()
		}
		if err != nil {
			abort(a.stream)
		}
	}()
	var head []byte
	if !a.used {
		head = []byte{kindAsk}
	}
	if err := writeFrame(a.stream, head, question); err != nil {
		return 0, nil, err
	}
	if status, err = a.reader.ReadByte(); err != nil {
		return 0, nil, noEOF(err)
	}
	if body, err = readFrame(a.reader, mesh.MaxFrame); err != nil {
		return 0, nil, noEOF(err)
	}
	a.used = true
	return status, body, nil
}

// decodeAnswer returns the body of an answer, or the error that it reports.
func decodeAnswer(status byte, body []byte) ([]byte, error) {
	switch status {
	case answerOK:
		return body, nil
	case answerBusy:
		return nil, errors.New("the peer is busy")
	}
	return nil, errors.New(string(body))
}

// answerAll answers the questions of one stream with the handler.
func (r *receiver) answerAll(ctx context.Context, l *link, s *quicgo.Stream) {
	defer s.CancelRead(0)
	b := bufio.NewReaderSize(s, askBuffer)
	for {
		question, err := readFrame(b, mesh.MaxFrame)
		if errors.Is(err, io.EOF) {
			_ = s.Close() // fails only on a cancelled stream
			return
		}
		if err != nil {
			s.CancelWrite(0)
			return
		}
		_ = s.SetReadDeadline(time.Time{}) // the next question may take long; it never fails
		status, body, ok := r.answer(ctx, l, s, question)
		if !ok || writeFrame(s, []byte{status}, body) != nil {
			s.CancelWrite(0)
			return
		}
	}
}

// answer answers one question. ok is false if the peer gave up.
func (r *receiver) answer(ctx context.Context, l *link, s *quicgo.Stream, question []byte) (status byte, body []byte, ok bool) {
	if l.answering.Add(1) > maxAnswers {
		l.answering.Add(-1)
		return answerBusy, nil, true
	}
	defer l.answering.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	stop := context.AfterFunc(s.Context(), cancel) // the peer gave up
	defer stop()
	select {
	case <-l.announced:
	case <-ctx.Done():
		return 0, nil, false
	}
	body, err := r.handler.Answer(ctx, l.info.Load().peer(mesh.Alive), question)
	if err == nil && len(body) > mesh.MaxFrame {
		err = fmt.Errorf("response of %d bytes is over the limit of %d", len(body), mesh.MaxFrame)
	}
	if err != nil {
		text := err.Error()
		return answerFailed, []byte(text[:min(len(text), maxErrorText)]), true
	}
	return answerOK, body, true
}

// writeFrame writes head and a frame. Small frames are written at once, because each write
// may become a packet.
func writeFrame(s *quicgo.Stream, head, body []byte) error {
	head = appendLength(head, len(body))
	if len(body) <= readAhead {
		_, err := s.Write(append(head, body...))
		return err
	}
	if _, err := s.Write(head); err != nil {
		return err
	}
	_, err := s.Write(body)
	return err
}
