package canary

import (
	"slices"
	"time"
)

const maxAlone = 32 // apps of a lost batch that always go to the second proxy one at a time

// retryState says whether a trial's first proxy may repeat its try, together with the other apps of its batch.
//
// The second proxy gets one app at a time: if it were lost with several, only a third could tell
// them apart. The first proxy is among the two that a bad row may cost anyway, so it can try all at
// once. That retry does not count as a try, so the rules go on as before if the proxy crashes again.
type retryState uint8

const (
	noRetry      retryState = iota
	retryOffered            // the first proxy has crashed with several apps
	retryUsed
)

// offerRetry must be called when a proxy disconnects. One that was late or hung gets no retry: it would
// probably hang again, and then stay away.
func (c *Core) offerRetry(w *watcher) {
	if len(w.has) < 2 || !c.works(w) {
		return
	}
	for _, one := range w.has {
		if tr := one.topic.trial; tr != nil && tr.retry == noRetry && slices.Contains(tr.holders, w) {
			tr.retry = retryOffered
		}
	}
}

// mayRetry reports whether w is the first proxy, which has crashed, and nobody has got the rows since.
func (tr *trial) mayRetry(w *watcher) bool {
	return tr.retry == retryOffered && tr.tries == 1 && tr.hasTried(w)
}

// noteFailed records a try that has not passed, and has cost no proxy. A retry does not undo the crash before it.
func (tr *trial) noteFailed(one try) {
	if !one.retry {
		tr.failed++
	}
}

// restartTrials lets the apps of a proxy that has left begin anew, if it said goodbye, or if trying
// them one at a time would take too long. It does so once for each app.
func (c *Core) restartTrials(w *watcher) {
	large := len(w.has) > maxAlone && time.Duration(len(w.has))*w.pace >= firstPause
	if !large && !w.saidGoodbye {
		return
	}
	for _, one := range w.has {
		if t := one.topic; t.trial != nil && t.trial.tries == 1 && !t.restarted && !t.isHeld() {
			t.trial, t.restarted = nil, true
		}
	}
}
