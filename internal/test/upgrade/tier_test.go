//go:build !e2e || long

package upgrade_test

// onlyOldestAndNewest is off in make test, whose checks are quick, and in make test-long.
const onlyOldestAndNewest = false
