package dashboard

import "testing"

func TestTheHeadlineFitsEveryNumberOfPackages(t *testing.T) {
	t.Parallel()
	for want, suites := range map[string][]SuiteShare{
		"There are no packages yet":                                                 nil,
		"0 of 1 package is reproducible (1 is waiting)":                             {{Open: 1, Waiting: 1}},
		"0 of 2 packages are reproducible":                                          {{Ended: 2}},
		"412 of 430 packages are reproducible":                                      {{Ended: 400, Reproduced: 400}, {Ended: 30, Reproduced: 12}},
		"3 packages were built once, not compared":                                  {{Ended: 3, BuiltOnce: 3}},
		"2 of 2 packages are reproducible, and 1 more was built once, not compared": {{Ended: 3, Reproduced: 2, BuiltOnce: 1}},
	} {
		if got := sayPackages(suites); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
