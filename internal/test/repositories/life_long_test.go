//go:build long

package repositories_test

import "testing"

func TestLongLifeOfARepository(t *testing.T) { liveWithEachTool(t, 50) }
