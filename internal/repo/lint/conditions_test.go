package lint_test

import (
	"fmt"
	"testing"

	"github.com/reprosign/reprosign/internal/repo/lint"
	"github.com/reprosign/reprosign/internal/repo/rpmindex"
)

func TestTheConditionsOfADebHaveOneSpelling(t *testing.T) {
	t.Parallel()
	const field = "a, b:i386 (<< 2) | c(>1:1.0-1),\n d (2), wrong >= 1,"
	const want = "[{a   } {b i386 < 2} {c  >= 1:1.0-1} {d  = 2}]"
	if got := fmt.Sprint(lint.DebConditions(field)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestARichDependencyHasAConditionForEachOperand(t *testing.T) {
	t.Parallel()
	relations := []rpmindex.Relation{{Name: "a", Comparison: "LT", Version: "2"}, {Name: "((b => 1 with b < 2) or lib(x86-64))"}}
	const want = "[{a  < 2} {b  >= 1} {b  < 2} {lib(x86-64)   }]"
	if got := fmt.Sprint(lint.RPMConditions(relations)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
