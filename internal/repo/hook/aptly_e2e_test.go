//go:build e2e

package hook_test

import (
	"testing"
	"time"

	"github.com/reprosign/reprosign/internal/repo/hook"
)

func TestE2EWhatAptlyWroteIsPublishedOnlyWhenItIsSigned(t *testing.T) {
	withFixture(t, func(o *fixture) {
		o.startAptly("symlink")
		// As the first aptly-sign left it.
		run(o.t, o.dir, "sh", "-ec", `mkdir -p www/debian/dists/.stable; cd www/debian/dists
			cp -a ../../../staging/debian/dists/stable .stable/Ab3dEf7h; : >.stable/lock; ln -s .stable/Ab3dEf7h stable`)
		o.want(o.aptlySign("stable"), nil)
		first := o.offers("stable", "aa")
		o.stage("add", o.deb("evil"))
		o.signer.faults = []error{errRefused}
		o.wantUnchanged(o.path("www"), func() error { return o.aptlySign("stable") }, errRefused)
		o.stage("remove", "evil")
		o.stage("add", o.deb("bb"))
		write(o.t, o.path("staging/debian/pool/main/e/evil/evil_1_amd64.deb"), []byte("of another distribution"))
		o.signer.validity = time.Hour
		o.want(o.aptlySign("stable"), nil)
		if r := o.offers("stable", "aa", "bb"); r.ValidUntil.Sub(r.Date) != time.Hour {
			o.t.Errorf("valid from %v until %v, want the policy's hour", r.Date, r.ValidUntil)
		}
		if !exists(o.path("www/debian/dists/stable/main/binary-amd64/by-hash/SHA256/" + first.Lists[0].SHA256.String())) {
			o.t.Error("a client with the Release file before finds no list")
		}
		if exists(o.path("www/debian/pool/main/e")) {
			o.t.Error("a file that is not listed was published")
		}
		o.want(o.aptlySign("testing"), hook.ErrUsage)
		o.want(o.aptlySign("../dists/stable"), hook.ErrUsage)
		o.want(o.Aptly(o.t.Context(), o.path("staging/debian"), o.path("staging/debian"), "stable"), hook.ErrUsage)
		o.wantUnchanged(o.path("staging"), func() error {
			return o.Aptly(o.t.Context(), o.path("www/debian"), o.path("staging/debian"), "stable")
		}, hook.ErrUsage)
	})
}
