package main

import (
	"slices"
	"testing"
	"time"
)

func TestOnlyALongTransferGetsLinesInALog(t *testing.T) {
	t.Parallel()
	var p progress
	var began time.Time
	var logged []int
	for second := range 150 {
		if p.lineIsDue("downloading", began.Add(time.Duration(second)*time.Second)) {
			logged = append(logged, second)
		}
	}
	if want := []int{15, 75, 135}; !slices.Equal(logged, want) {
		t.Errorf("it is logged after %v seconds, want %v", logged, want)
	}

	p.endTransfers()
	if p.lineIsDue("downloading", began.Add(time.Hour)) {
		t.Error("a later transfer of the same name is logged at once")
	}
}
