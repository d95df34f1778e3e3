package observe_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprosign/reprosign/internal/service/observe"
)

func TestARoundThatDoesNotEndMeansThatTheProcessHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var r observe.Rounds
		for range 3 { // however long it goes on, as long as rounds end
			end := r.Begin("sequencing")
			<-time.After(10 * time.Minute)
			if err := r.Check(t.Context()); err != nil {
				t.Errorf("within ten minutes: %v", err)
			}
			end()
		}
		end := r.Begin("sequencing")
		<-time.After(time.Hour)
		if err := r.Check(t.Context()); err == nil || err.Error() != "sequencing has been hanging since 2000-01-01T00:30:00Z" {
			t.Errorf("after an hour: %v", err)
		}
		end()
		if err := r.Check(t.Context()); err != nil {
			t.Errorf("after it ended: %v", err)
		}
	})
}
