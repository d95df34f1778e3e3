package query

import (
	"context"
	"slices"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// Exemption is the admins' temporary permission for an index to list a file that has no
// decision to sign it. It is the newest exemption of the file, or of its package's name in
// a suite, as the coordinator reports it. It is not verified.
type Exemption struct {
	Suite string      `json:"suite,omitzero"` // only for an exemption by name
	Until attest.Time `json:"until"`
	Ended bool        `json:"ended"`
}

// IsExempt reports whether any of the exemptions has not ended.
func (x *Explanation) IsExempt() bool {
	return slices.ContainsFunc(x.Exemptions, func(e Exemption) bool { return !e.Ended })
}

func (x *Explanation) addExemption(suite string, until attest.Time) Exemption {
	e := Exemption{Suite: words.Plain(suite), Until: until, Ended: until <= attest.At(time.Now())}
	x.Exemptions = append(x.Exemptions, e)
	return e
}

// findFileExemption adds the exemption of t.Digest to x, if there is one.
func (x *Explanation) findFileExemption(ctx context.Context, conn *bus.Conn, t Target) error {
	if t.IsRelease() {
		return nil
	}
	period, err := conn.Exemption(ctx, t.Digest)
	// The file has no exemption, or the request has failed.
	if period == nil {
		return ignoreNotFound(err)
	}
	e := x.addExemption("", period.Until)
	if e.Ended {
		x.notef("The exemption of this file ended at %v. Only an index with keep_exempted can still list the file.", e.Until)
	} else {
		x.notef("The admins have exempted this file until %v.", e.Until)
	}
	return nil
}

// findNameExemptions adds the exemptions of the package name to x. It does nothing if name
// is empty.
func (x *Explanation) findNameExemptions(ctx context.Context, conn *bus.Conn, name string) error {
	if name == "" {
		return nil
	}
	reply, err := conn.Status(ctx, bus.StatusRequest{ExemptName: name})
	if err != nil {
		return ignoreNotFound(err)
	}
	for _, in := range reply.ExemptIn {
		e := x.addExemption(in.Suite, in.Until)
		if e.Ended {
			x.notef("The exemption of the name %s in suite %s ended at %v. An index with keep_exempted keeps a listed file, "+
				"but machines with reprosign-verify refuse it.", name, e.Suite, e.Until)
		} else {
			x.notef("The admins have exempted the name %s in suite %s until %v. "+
				"The exemption applies in indexes with exempt_names, but not for a lower version or a replaced file.", name, e.Suite, e.Until)
		}
	}
	return nil
}

// ignoreNotFound returns nil if err means that the coordinator has found nothing. Otherwise
// it returns err.
func ignoreNotFound(err error) error {
	if bus.KindOf(err) == bus.KindNotFound {
		return nil
	}
	return err
}
