// Package roots makes the root directories that builds see, from the packages that a build
// environment lists, or from a container image.
//
// Call [Open] first, then [Store.Root] or [Store.Image] before each build, and
// [Root.Release] after it.
//
// The first build with a list takes these steps. Later ones find the root directory ready.
//
//  1. The archives' signed indexes must vouch for every package ([buildenv.List.Vouch]).
//  2. Each package is downloaded and kept by its digest, for other lists too.
//  3. The packages are installed into a new directory, in a sandbox without a network.
//
// Most packages are the same in all lists. So a list is installed in stages, and each but the last
// is kept as a base: for Debian the essential packages, then build-essential, then debhelper. A
// root directory shares with its base the files that its own packages have not changed.
//
// An image is downloaded and unpacked by the first build too. Its layers are not kept.
//
// What is kept has limits: packages by their size, root directories by their number. What was
// not used for the longest time goes first.
package roots
