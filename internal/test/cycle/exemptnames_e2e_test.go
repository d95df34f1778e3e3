//go:build e2e

package cycle_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/admin/statement"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/signer"
)

func kernel(version string) evidencetest.Package {
	return evidencetest.Package{Name: "linux", Version: version, Content: "linux " + version}
}

// longestList returns a file with as many names as an approval holds, of the greatest length. One is linux.
func longestList() []byte {
	list := []byte("# what does not reproduce\nlinux # its signing key differs\n\n")
	for i := range attest.MaxExemptNames - 1 {
		list = fmt.Appendf(list, "%0*d\n", attest.MaxText, i)
	}
	return list
}

func TestE2EOneApprovalExemptsEachNextKernelButNoWithdrawnOne(t *testing.T) {
	t.Parallel()
	certificate, device := harness.AnotherCertificate(t)
	h := harness.Start(t, harness.Options{Also: []signer.Certificate{certificate}, Change: func(p *policy.Policy) {
		harness.AddIndex(p, attest.IndexAll, certificate.Certificate)
		p.Suites[0].Indexes[0].ExemptNames = true
	}})
	a := &harness.Repository{Installation: h, IndexDevice: device, IndexCertificate: certificate.Certificate}
	admins := newAdminClient(t, h)
	now := attest.At(time.Now())
	until := now.Add(time.Hour).String()

	_, err := admins.ExemptNames(t.Context(), statement.Names{File: saved(t, []byte("linux\npython-*\n"))}, until, "differs", admins.keys)
	if err == nil || !strings.Contains(err.Error(), "line 2") {
		t.Errorf("a pattern in the list gives %v", err)
	}
	first, err := admins.ExemptNames(t.Context(), statement.Names{File: saved(t, longestList())}, until, "differs", admins.keys[:1])
	testkit.Check(t, err)
	wantRefused(t, h, bus.WithdrawRequest{Approval: first.Envelope}, bus.KindDenied, "too few admins")
	long, _, err := admins.Exempt(t.Context(), []string{savedEncoded(t, first.Envelope.Encode)}, "", "", admins.keys[1:])
	testkit.Check(t, err)
	h.WantLogged(t, long.Envelope.Digest())

	a.AwaitIndex(t, a.RequestIndex(t, harness.WriteIndex(0, kernel("1"))), bus.IndexSigned)
	a.AwaitIndex(t, a.RequestIndex(t, harness.WriteIndex(1, kernel("2"))), bus.IndexSigned)
	withdrawAndSettle(t, h, fileWithdrawal(t, attest.SHA256([]byte(kernel("3").Content)), h.Admins[0]))
	a.AwaitIndex(t, a.RequestIndex(t, harness.WriteIndex(2, kernel("3"))), bus.IndexRefused)

	resting, err := admins.RestsOn(t.Context(), statement.Reliance{Keys: []string{h.Admins[0].Name()}})
	testkit.Check(t, err)
	if !slices.ContainsFunc(resting, func(item bus.Item) bool { return item.ID == long.Envelope.Digest() }) {
		t.Errorf("the exemption is not among what rests on the admin: %+v", resting)
	}
	if _, err := admins.withdraw(t, long.Envelope.Digest().String()); err == nil || !strings.Contains(err.Error(), "cannot be withdrawn") {
		t.Errorf("withdrawing the exemption gives %v", err)
	}

	// A newer approval counts, even in the same second. Clients need it beside the one that it shortens.
	short, err := admins.ExemptNames(t.Context(), statement.Names{Packages: []string{"linux"}}, now.Add(30*time.Minute).String(), "soon", admins.keys)
	testkit.Check(t, err)
	h.WantLogged(t, short.Envelope.Digest())
	wantRefused(t, h, bus.WithdrawRequest{Approval: long.Envelope}, bus.KindConflict, "exempts the package linux")
	notices, err := h.PublisherConn.Notices(t.Context(), []string{evidencetest.Suite}, 0)
	testkit.Check(t, err)
	if len(notices) != 3 {
		t.Errorf("%d notices, want both exemptions and the withdrawal", len(notices))
	}
}
