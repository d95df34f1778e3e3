// Package verify checks files on disk against their evidence, offline. It does the work of
// reprosign verify, of reprosign-verify and of the commands below reprosign evidence.
//
// The rules of evidence are in attest/evidence. This package reads the files that a person names,
// compares a package's metadata with the request, and adds exit statuses and advice to errors.
//
// Read a trust file with [ReadTrust], then call [Files], [Directory] or [Tag]. They refuse what was approved
// and not rebuilt, unless their [Approvals] accept it.
//
// Texts in the results contain no control characters, and their JSON is part of the commands' output.
//
// With all that it imports, the package uses no network, runs no program, and compiles for macOS and
// Windows too.
package verify
