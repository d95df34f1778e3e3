//go:build long

package faults_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestLongSigningGoesOnAfterANeighbourWasAwayForASecond(t *testing.T) {
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	e := newDeploymentWithNeighbours(t, programs, true)
	for i, o := range outages() {
		p := o.begin(t, e, i+1)
		<-time.After(time.Second)
		o.end(t, e, &p)
		testkit.Eventually(t, "anchored", func() bool { // after a longer outage the other log is asked at longer intervals
			_, err := e.Reader.Anchor(t.Context(), p.release)
			return err == nil
		})
	}
	e.wantSignatureCount(t, len(outages()), len(outages()))
}

// TestLongSigningGoesOnAfterANeighbourWasAwayForTenMinutes starts one deployment per
// outage, so that all outages take place in the same ten minutes.
func TestLongSigningGoesOnAfterANeighbourWasAwayForTenMinutes(t *testing.T) {
	t.Parallel()
	programs := t.TempDir()
	harness.BuildPrograms(t, programs)
	all := outages()
	estates, pieces := make([]*deployment, len(all)), make([]fileRelease, len(all))
	for i, o := range all {
		estates[i] = newDeploymentWithNeighbours(t, programs, o.neighbour == "log of others")
		first := estates[i].submitFileRelease(t, 1)
		estates[i].wantSigned(t, &first)
		pieces[i] = o.begin(t, estates[i], 2)
	}
	<-time.After(10 * time.Minute)
	for i, o := range all {
		t.Run(o.String(), func(t *testing.T) {
			o.wantReason(t, estates[i], &pieces[i])
			o.end(t, estates[i], &pieces[i])
			estates[i].wantSignatureCount(t, 2, 1)
		})
	}
}
