// Package installcheck verifies the evidence of packages on a user's machine, before apt or
// pacman unpacks them. It does the work of reprosign-verify enable, and of the hooks that
// this command installs in the package manager.
//
// An attacker who has the repository's signing key can write its index and every file that
// it serves. So the hook trusts nothing from the repository unless it can verify it with
// the trust file (the signed policy) that the user gave. The hook takes three steps, see
// [Machine.Check]:
//
//  1. It sorts the stored indexes into two kinds: indexes that the holder of the key may
//     have written, and those of other sources. For that it relies on the enabled location,
//     and on the keys that the machine knows, see [repository.learnKeyrings].
//  2. It verifies each index of the first kind. If an index fails, the transaction stops,
//     and the hook restores the last index that verified, if there is one.
//  3. It passes a file only if the file has valid evidence, if the admins have exempted it,
//     if the user has named or allowed it, or if it comes from one of the other sources.
//
// If the user has enabled a repository with --warn, failures are only reported.
//
// The packages apt and pacman below this one implement [Manager].
package installcheck
