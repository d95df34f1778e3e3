//go:build e2e && !long

package upgrade_test

// onlyOldestAndNewest limits make test-e2e to two released versions.
const onlyOldestAndNewest = true
