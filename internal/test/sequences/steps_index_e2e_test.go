//go:build e2e

package sequences_test

import (
	"context"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// index requests the signature of an index, and returns whether it is signed or refused.
func (in *installation) index(entries []entry, want verdict) verdict {
	var packages []evidencetest.Package
	for _, e := range entries {
		packages = append(packages, evidencetest.Package{Name: e.name, Version: versionText(e.version), File: e.file.name, Content: e.file.content()})
	}
	in.counter++
	date := in.began - 1000 + attest.Time(in.counter) // each index must be newer than the index before
	text, list := evidencetest.Repository(date, packages...)
	x := harness.Index{Release: text, List: list}
	if want != refuse {
		in.signatures.allow(in.Submission(in.t, x).Request.Digest())
	}
	ctx, cancel := context.WithTimeout(in.t.Context(), testkit.Patience)
	defer cancel()
	result, err := in.PublisherConn.AwaitIndex(ctx, in.RequestIndex(in.t, x))
	testkit.Check(in.t, err)
	in.compare(want, result.State == bus.IndexSigned, result.Reason)
	if result.State == bus.IndexSigned {
		return sign
	}
	return refuse
}

// exempt submits an exemption signed by the first admin and the step's admin, and waits
// until it is in the log.
func (in *installation) exempt(s step) {
	// Of two exemptions with the same time, the shorter one would count, and not the later one.
	at := max(attest.At(time.Now()), in.lastExemption+1)
	in.lastExemption = at
	until := at.Add(24 * time.Hour)
	if s.isShort {
		until = in.clock.endOfShortExemption()
	}
	var approval *attest.Envelope
	if s.subject.name == "" {
		approval = evidencetest.Exempt(in.t, in.Admins[:1], at, until, s.subject.file.sha256())
	} else {
		approval = testkit.Must(attest.NameExemption{
			Period: attest.Period{At: at, Until: until}, Log: in.Policy.Log.Origin, Suite: evidencetest.Suite,
			Packages: []string{s.subject.name}, Reason: "does not reproduce",
		}.Seal(in.Admins[0]))
	}
	testkit.Check(in.t, approval.AddSignature(in.Admins[s.admin]))
	_, err := in.PublisherConn.Withdraw(in.t.Context(), bus.WithdrawRequest{Approval: approval})
	testkit.Check(in.t, err)
	harness.Settle(in.t, in.DSN)
}
