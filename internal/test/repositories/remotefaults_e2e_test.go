//go:build e2e

package repositories_test

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/failure"
)

func TestE2ETheNextJobRepairsIndexesThatWereCutOff(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.release("1.0")
	v.release("1.1")
	v.Environ = append(v.Environ, "REMOTE="+v.in("www"))
	v.shell(failure.OK, "mkdir www && "+job("1.0"))
	v.shell(failure.OK, "truncate -s 0 www/dists/stable/Release && truncate -s 100 www/repodata/repomd.xml")
	v.shell(failure.OK, job("1.1"))
	v.wantHello("1.0 1.1")
}
