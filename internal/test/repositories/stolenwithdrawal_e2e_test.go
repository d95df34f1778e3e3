//go:build e2e

package repositories_test

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// declarePublisherStolen gives the publisher a new key, and distrusts the old key from a log entry on.
func (v *mixedVendor) declarePublisherStolen(since int64) {
	v.t.Helper()
	name := v.Publisher.Name()
	next := evidencetest.Ed25519Key(v.t, "next", name)
	e := v.Successor(v.t, func(p *policy.Policy) {
		p.Stolen = []policy.Stolen{{Key: p.Publishers[0].Key, Since: since}}
		p.Publishers[0].Key = next.VerifierKey
	})
	v.SubmitPolicy(v.t, e)
	<-v.Admitted
	v.WantLogged(v.t, e.Digest())
	testkit.Eventually(v.t, "the coordinator on the restarted bus", func() bool {
		_, err := v.PublisherConn.Policies(v.t.Context(), bus.PolicyRequest{})
		return err == nil
	})
	der := testkit.Must(x509.MarshalPKCS8PrivateKey(evidencetest.Ed25519("next " + name)))
	testkit.Check(v.t, os.WriteFile(v.in("publisher.pem"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600))
}

func TestE2EAThiefsWithdrawalIsListedUntilTheAdminsLiftIt(t *testing.T) {
	t.Parallel()
	v := newRestoringVendor(t, "1.0", "1.1")
	honest := testkit.Must(v.PublisherConn.LastIndex(t.Context(), bus.IndexName{Suite: "stable", Index: "rpm"}))
	v.withoutUpload("reprosign publish private --field Label=x --yes")
	v.shell(failure.OK, "reprosign withdraw 1.0/hello_1.0_amd64.deb --as publisher --reason hidden")
	v.declarePublisherStolen(*honest.LogIndex + 1)

	deb := attest.SHA256(testkit.Must(os.ReadFile(v.in("1.0/hello_1.0_amd64.deb"))))
	if found := testkit.Must(v.Writer.WithdrawalsCovering(t.Context(), []attest.Digest{deb})); len(found) != 1 {
		t.Errorf("doctor finds %d withdrawals of the file, want 1", len(found))
	}
	list := fmt.Sprintf("reprosign list --rests-on publisher:publisher --since %d", *honest.LogIndex+1)
	if ids := v.Run(t, failure.OK, "sh", "-c", list+" -o ids 2>/dev/null"); ids != "" {
		t.Errorf("the admin would withdraw %q, want nothing", ids)
	}
	out := v.Run(t, failure.OK, "sh", "-c", list)
	t.Log(out)
	harness.Expect(t, out, "withdrawal of hello 1.0")
	v.shell(failure.OK, strings.Replace(v.hintedCommand(out, "the admins lift"), " --key KEY", bothAdmins, 1))
	if out := v.Run(t, failure.OK, "sh", "-c", list); strings.Contains(out, "withdrawal") {
		t.Errorf("the lifted withdrawal is still listed:\n%s", out)
	}

	v.shell(failure.OK, "! "+restoringJob("1.1"), "--supersede in place of --restore")
	v.shell(failure.OK, strings.Replace(restoringJob("1.1"), "--restore", "--supersede", 1))
	v.wantHello("1.0 1.1")
}

func TestE2ETheWithdrawalOfAFileIsListedForItsAdminAndCanBeLifted(t *testing.T) {
	t.Parallel()
	v := newMixedVendor(t, attest.IndexAll)
	v.release("1.0")
	v.shell(failure.OK, "reprosign withdraw 1.0/hello_1.0_amd64.deb --only-file --as admin --key alice.pem --reason hidden")
	v.shell(failure.OK, "reprosign list --rests-on admin:"+v.Admins[1].Name(), "nothing that matches")
	out := v.Run(t, failure.OK, "reprosign", "list", "--rests-on", "admin:"+v.Admins[0].Name())
	harness.Expect(t, out, "withdrawal of a file")
	v.shell(failure.OK, strings.Replace(v.hintedCommand(out, "the admins lift"), " --key KEY", bothAdmins, 1))
	v.shell(failure.OK, "reprosign publish www 1.0/*.deb")
}

func TestE2EARestoreThatCannotContinueAHandWrittenIndexNamesSupersede(t *testing.T) {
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
