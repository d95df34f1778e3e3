// Package verify checks files on disk against their evidence, offline. It implements
// reprosign verify, reprosign-verify and the subcommands of reprosign evidence.
//
// The verification rules are in attest/evidence. This package reads the files that the user
// names, compares a package's metadata with the request, and adds exit statuses and advice
// to errors.
//
// Read a trust file with [ReadTrust], then call [Files], [Directory] or [Tag]. They reject
// files and tags that were approved instead of rebuilt, unless [Approvals] accepts them.
//
// Strings in the results contain no control characters. The JSON encoding of the results is
// part of the commands' output.
//
// The package and its dependencies use no network, run no programs, and also compile for
// macOS and Windows.
package verify
