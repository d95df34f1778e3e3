//go:build e2e && !long

package upgrade_test

// onlyOldestAndNewest limits make test-e2e to the first version, and the newest recording of each installation.
const onlyOldestAndNewest = true
