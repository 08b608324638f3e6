// Package packaged tests the packages, the container image and the Node.js example. Most tests use
// what make package has built, so run them with make test-integration ONLY=packaged. The test of what
// make release has built runs with make test-release.
package packaged
