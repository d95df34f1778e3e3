// Package roots creates and caches the root directories of builds, from the package list of
// a build environment or from a container image.
//
// Call [Open] first, then [Store.Root] or [Store.Image] before each build, and
// [Root.Release] after it.
//
// The first build with a package list takes these steps. Later builds reuse the root
// directory.
//
//  1. A distribution's archive must vouch for every package, with a signed index or a
//     signature over the package ([buildenv.List.Vouch]).
//  2. Each package is downloaded and cached by its digest, so other lists can use it too.
//  3. The packages are installed into a new directory, in a sandbox without a network.
//
// Most packages are the same in all lists. So a list is installed in stages, and the result
// of each stage but the last is cached as a base: for Debian the essential packages, then
// build-essential, then debhelper. A root directory shares with its base the files that its
// own packages have not changed.
//
// An image is also downloaded and unpacked by the first build that uses it. Its layers are
// not cached.
//
// The cache limits the total size of packages and the number of root directories. It first
// evicts the root directories that were used least recently, and the packages whose
// retention ([Wanted].Keep) ends first.
package roots
