package policyedit_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/admin/policyedit"
)

func TestSecureBootAdmitsExecutablesAndEndsWithItsLastCertificate(t *testing.T) {
	t.Parallel()
	p, fingerprint := evidencetest.New(t, evidencetest.Options{}).Policy, strings.Repeat("A", 64)
	s := &p.Suites[0]
	s.Kinds, s.SecureBoot = []string{"deb"}, []string{fingerprint}
	warns := func() bool {
		return strings.Contains(fmt.Sprint(policyedit.ChangeWarnings(p, p)), "refuses EFI programs")
	}
	if !warns() {
		t.Error("no warning for a suite that refuses executables")
	}
	if err := policyedit.AddSecureBoot(&p, s.Name, fingerprint); err != nil || len(s.SecureBoot) != 1 || warns() {
		t.Errorf("got %v, certificates %v and kinds %v", err, s.SecureBoot, s.Kinds)
	}
	if err := errors.Join(policyedit.RemoveSecureBoot(&p, fingerprint), p.Check()); err != nil || s.SecureBoot != nil {
		t.Errorf("got %v and certificates %#v", err, s.SecureBoot)
	}
}
