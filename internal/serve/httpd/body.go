package httpd

import (
	"errors"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// ErrBodies is the error of reading a body when the request bodies in memory
// have reached their limit. Handlers answer it with 503.
var ErrBodies = errors.New("memory limit for request bodies reached: try again")

// freeBody is the size up to which a body does not count, in bytes. So small
// writes are never refused because of large ones.
const freeBody = 64 << 10

// bodies limits the memory for request bodies. A body counts from when it is
// read until its request is answered.
type bodies struct {
	limit   int64
	now     atomic.Int64
	refused prometheus.Counter
}

// body is a request body that counts towards the limit.
type body struct {
	io.ReadCloser
	all     *bodies
	read    int64
	counted atomic.Int64 // bytes of this body that count in all
}

// of returns a copy of r whose body counts until done is called. r itself keeps
// the original body: the server uses it to see how much is unread, and closes
// the connection after a refusal instead of reading the rest.
func (b *bodies) of(r *http.Request) (counted *http.Request, done func()) {
	if r.Body == nil || r.Body == http.NoBody {
		return r, func() {}
	}
	one := &body{ReadCloser: r.Body, all: b}
	counted = r.WithContext(r.Context())
	counted.Body = one
	return counted, func() { b.now.Add(-one.counted.Swap(0)) }
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.read += int64(n)
	if more := b.read - freeBody - b.counted.Load(); more > 0 {
		b.counted.Add(more)
		if b.all.now.Add(more) > b.all.limit {
			b.all.refused.Inc()
			return n, ErrBodies
		}
	}
	return n, err
}
