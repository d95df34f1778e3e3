// Package buildenv describes the environment that a package is built in: every installed
// package, with its version, size and digest, and the archive that vouches for it.
//
// A recipe pins such a [List] by its digest, and a rebuilder creates the environment from
// it. The list is untrusted, because the publisher who wrote it could choose a malicious
// compiler. [List.Vouch] checks that each package comes from an archive that the policy
// permits.
//
// Call [Parse] first, then [List.Vouch].
package buildenv
