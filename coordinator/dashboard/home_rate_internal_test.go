package dashboard

import "testing"

func TestTheHeadlineFitsEveryNumberOfPackages(t *testing.T) {
	t.Parallel()
	for want, shares := range map[string][]publishedShare{
		"There are no packages yet":                nil,
		"No package is published yet":              {{Refused: 1}},
		"0 of 2 packages are reproducible":         {{Failed: 1, NotReproduced: 1}},
		"412 of 430 packages are reproducible":     {{Reproduced: 400, Refused: 7}, {Reproduced: 12, NotReproduced: 18}},
		"3 packages were built once, not compared": {{BuiltOnce: 3}},

		"2 of 3 packages are reproducible as published":                                     {{PublisherDiffers: 1}, {Reproduced: 2}},
		"2 of 2 packages are reproducible, and 1 more was built once, not compared":         {{Reproduced: 2, BuiltOnce: 1}},
		"1 of 1 package is reproducible, 1 more was withdrawn, and 2 more were not rebuilt": {{Reproduced: 1, Withdrawn: 1, NotRebuilt: 2}},
	} {
		var suites []SuiteShare
		for _, share := range shares {
			suites = append(suites, SuiteShare{Published: share})
		}
		if got := describePackages(suites); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
