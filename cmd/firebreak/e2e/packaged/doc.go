// Package packaged runs the test scripts of the deb, the container image and the Node.js example.
// They use what make package has built, so run them with make package-test.
package packaged
