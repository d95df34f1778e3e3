// Package project determines how a Git tree is built: from its build file, or by the
// built-in rules for a source tarball, a Python project and a Go module.
//
// A publisher makes its request with [NewPlan]. Each rebuilder calls [Read] on the tree
// that it has verified itself, and compares the request with the result, so the publisher
// can choose neither the command nor an input. This package runs no code from the tree. See
// docs/reference/build-file.md.
package project
