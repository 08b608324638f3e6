// Package wrongapp tests that a request never reaches the wrong app, although hosts reboot and
// addresses and ports are reused. Seeded lives combine such events with failures of our own
// processes, all in one process. The other tests replay single accidents with real processes.
package wrongapp
