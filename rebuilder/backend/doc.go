// Package backend turns a release's recipe, the publisher's description of a build, into
// artifacts.
//
// A back-end implements one way to build, for example Debian source packages, PKGBUILDs, Go
// modules, or running an executable that the rebuilder's operator has pinned by digest.
// [Run] takes every back-end through the same steps, so that the votes of different
// rebuilders can be compared:
//
//  1. Check: the recipe is refused unless every parameter is understood.
//  2. Fetch: the inputs are downloaded and verified by digest. No code of the source runs.
//  3. Build: the source is built in a sandbox. It has no network, unless the operator has
//     allowed one for a pinned executable.
//  4. Collect: once every process of the build has ended, the outputs are checked and
//     hashed.
//
// When a step fails, the rebuilder signs a statement with an outcome, which a [Failure]
// carries. A recipe or source that cannot be built is build-failed, a download that is
// unavailable or wrong is fetch-failed, and a fault of the rebuilder's machine is
// infra-error. Rebuilders that build the same job must classify a failure in the same way.
//
// Create a back-end first, for example with [Debian] or [Golang], then call [Run].
package backend
