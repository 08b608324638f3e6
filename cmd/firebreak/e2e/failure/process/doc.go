// Package process tests nodes as they are deployed: separate processes from configuration files,
// which are killed and restarted. The operator's commands that ask them run in the test's process.
package process
