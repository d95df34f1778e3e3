// Package backend turns a release's recipe into artifacts.
//
// A back-end implements one way to build, for example Debian source packages, PKGBUILDs, Go
// modules, or running an executable that is pinned on the agent. [Run] takes every back-end
// through the same steps, so that the votes of different agents can be compared:
//
//  1. Check: the recipe is refused unless every parameter is understood.
//  2. Fetch: every input is downloaded and verified by digest. No code of the source runs.
//  3. Build: the source is built in a sandbox without a network, and sees only the fetched
//     inputs.
//  4. Collect: once every process of the build has ended, the outputs are opened, parsed
//     and hashed in one pass.
//
// A step that fails produces one of the signed outcomes, which a [Failure] carries. A
// recipe or source that cannot be built is build-failed, a missing or wrong download is
// fetch-failed, and a fault of the agent's machine is infra-error. Agents that build the
// same job must classify a failure in the same way.
//
// Create a back-end first, for example with [Debian] or [Golang], then call [Run].
package backend
