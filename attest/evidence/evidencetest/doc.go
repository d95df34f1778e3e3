// Package evidencetest builds complete test fixtures, called worlds: parties with their
// keys, a signed policy, an in-memory log, and fully signed releases. Keys are derived from
// names and times are fixed, so a world has the same bytes in every run, except for
// ML-DSA-44 cosignatures, which are randomized. Everything else uses the production code.
//
//	world := evidencetest.New(t, evidencetest.Options{Rebuilders: 7, Threshold: 4})
//	release := world.Release(t, 1)
//	bundle, err := evidence.Build(release.Parts())
//
// Do not compare the fixed times with the real clock, or the test will start to fail on
// some date; see [Options].Epoch. The tables of sound (valid) and spoiled (invalid) cases
// work only with the fixed times.
//
// To test a refusal, take a world, change one thing, and check the reason in the error.
package evidencetest
