//go:build long

package repositories_test

import (
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
)

func TestLongARestoreThatCannotContinueAHandWrittenIndexNamesSupersede(t *testing.T) {
	t.Parallel()
	l := newRollbackLife(t, policy.IndexApt, withoutRebuilds)
	hello := l.packed("hello", 1)
	l.shell(failure.OK, publishLine(hello))
	x := l.writeRelease(time.Now().Add(3*time.Second), []*packageFile{hello})
	x.Release = strings.Replace(x.Release, "Acquire-By-Hash: yes\n", "Origin: log.example.org\n", 1)
	l.AwaitIndex(t, l.RequestIndex(t, x), bus.IndexSigned)

	l.shell(failure.Refused, publishLine(hello)+" --restore", "another tool has written it", "--supersede in place of --restore")
	l.shell(failure.OK, publishLine(hello)+" --supersede")
	l.wantInstalled(hello)
}
