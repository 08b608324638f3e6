package sqlite

import (
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Load describes the writes that make the write-ahead log long.
type Load struct {
	BytesPerSecond int64       // growth of the log
	Table          string      // table with the most written bytes; empty if unknown
	Writer         record.Node // node that wrote them
}

// loadMeter measures the load. It counts only while the log is long, so it usually costs a write
// nothing. Safe for concurrent use.
type loadMeter struct {
	mu    sync.Mutex
	since time.Time // when the log became long; zero while it is short
	from  int64     // its size then
	bytes map[loadSource]int64
}

type loadSource struct {
	table  string
	writer record.Node
}

// maxLoadSources limits the memory of a meter. A heavy writer is among the first.
const maxLoadSources = 1000

// count counts a write of `size` bytes. `log` is the size of the write-ahead log, which is long
// from `long` bytes on.
func (m *loadMeter) count(from loadSource, size int, log, long int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if log < long {
		m.since = time.Time{}
		m.bytes = nil
		return
	}
	if m.since.IsZero() {
		m.since = time.Now()
		m.from = log
		m.bytes = map[loadSource]int64{}
	}
	if _, known := m.bytes[from]; known || len(m.bytes) < maxLoadSources {
		m.bytes[from] += int64(size)
	}
}

// load returns the load since the log became long.
func (m *loadMeter) load(log int64) (out Load) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.since.IsZero() {
		return out
	}
	out.BytesPerSecond = int64(float64(log-m.from) / max(time.Since(m.since).Seconds(), 1))
	var most int64
	for from, size := range m.bytes {
		if size > most {
			most = size
			out.Table = from.table
			out.Writer = from.writer
		}
	}
	return out
}

// countLoad counts the entry that was just added to the change log. The writer is empty if it is unknown.
func (w *work) countLoad(table string, writer record.Node) {
	log := w.db.file.Log
	w.db.writes.count(loadSource{table, writer}, len(w.db.merger.scratch.log), log.Used(), log.Alarm/4)
}
