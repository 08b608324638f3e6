package daemon

import "time"

// hungAfter is how long a daemon that has promised heartbeats may send none.
const hungAfter = 3 * time.Second

// IsSilent reports whether the daemon is gone, or hangs.
func (r *Registry) IsSilent() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.silence() > 0
}

// silence returns for how long the worker has had no daemon that works, or 0. It is called with r.mu held.
func (r *Registry) silence() time.Duration {
	since := max(time.Since(r.seen), 1)
	if r.hasExclusive() && (!r.streams[0].GetHeartbeat() || since < hungAfter) {
		return 0
	}
	return since
}

// SetCurrent records whether the exclusive daemon has a shared source that is current.
func (r *Registry) SetCurrent(current bool) {
	r.mu.Lock()
	changed := r.current != current || current && r.silence() > 0
	r.current = current && r.hasExclusive()
	if r.current {
		r.seen = time.Now()
	}
	r.mu.Unlock()
	if changed {
		r.cfg.OnChange()
	}
}

// IsCurrent reports whether the daemon works, and has a shared source that is current.
func (r *Registry) IsCurrent() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.current && r.silence() == 0
}
