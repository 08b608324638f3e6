// Package python tests the example proxy in Python. It installs and starts the proxy with the commands
// of docs/guides/any-language.md, and judges its requests while the fleet changes and fails.
package python
