// Package installcheck verifies the evidence of packages on a user's machine, before apt or pacman
// unpacks them. It does the work of reprosign-verify enable, and of the hooks that this installs.
//
// An attacker who has the repository's signing key can write its index and every file that it serves. So
// the hook trusts nothing from the repository unless it can verify it with the trust file that the user
// gave. The hook takes three steps, see [Machine.Check]:
//
//  1. It sorts the stored indexes into two kinds: indexes that the holder of the key may have written,
//     and all others. For that it relies only on keys that are on the machine, see [repository.learnKeyrings].
//  2. It verifies each index of the first kind. If an index fails, the transaction stops, and the last
//     index that verified takes its place.
//  3. It passes a file only if the file has valid evidence, if the user named it, or if it comes from
//     one of the other sources.
//
// The packages apt and pacman below this one implement [Manager].
package installcheck
