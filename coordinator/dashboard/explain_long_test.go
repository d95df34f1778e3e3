//go:build long

package dashboard_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestLongPageAboutDifferencesIsReadableInABrowser(t *testing.T) {
	h := newHouse(t)
	n := differing(t, h)
	h.decide()
	h.publish()
	h.explain(n.ID)
	w := startBrowser(t)
	for _, width := range []int{360, 1280} {
		for _, scheme := range []string{"light", "dark"} {
			where := fmt.Sprintf("differences-%d-%s", width, scheme)
			w.open(h.server.URL+"/releases/"+n.ID.String()+"/differences", width, 800, scheme)
			if len(w.problems()) > 0 {
				t.Errorf("%s: the console says %s", where, w.problems())
			}
			if got := w.eval("document.documentElement.scrollWidth"); got != fmt.Sprint(width) {
				t.Errorf("%s: the page is %s pixels wide", where, got)
			}
			if got := w.eval(contrast); got != "enough" {
				t.Errorf("%s: contrast %s", where, got)
			}
			w.screenshot(where)
		}
	}
	outline := w.outline()
	for _, want := range []string{`heading "Files that differ"`, `rowheader "kernel"`, `link "Whole output"`, `columnheader "Build log"`} {
		if !strings.Contains(outline, want) {
			t.Errorf("a screen reader finds no %s in\n%s", want, outline)
		}
	}
}
