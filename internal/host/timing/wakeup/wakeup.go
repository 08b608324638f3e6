// Package wakeup tells a goroutine that it has work, through a channel of size 1. Wake-ups that
// are sent before it looks count as one.
package wakeup

// Send leaves a wake-up in c, unless one is waiting there. It never blocks.
func Send(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
