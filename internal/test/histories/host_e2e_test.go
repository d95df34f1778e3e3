//go:build e2e

package histories_test

import "testing"

func TestE2ETheHostServesWhatWasAnnouncedInMoreRandomHistories(t *testing.T) {
	t.Parallel()
	playOnHosts(t, randomHostHistories(5, 5), playInProcess)
}
