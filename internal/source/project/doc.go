// Package project reads from a Git tree how it is built: from the build file, or by the built-in
// rules for a source tarball, a Python project and a Go module.
//
// A publisher makes its request with [NewPlan]. Each rebuilder calls [Read] on the tree that it has
// checked itself, and compares the request with the result, so the publisher chooses neither the
// command nor an input. Nothing of the tree runs in this package. See docs/reference/build-file.md.
package project
