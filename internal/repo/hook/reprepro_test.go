package hook_test

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/repoindex"
)

// export calls the hook as reprepro does. The tests in cmd use reprepro itself.
func (o *fixture) export(fields string, environment map[string]string, outputs ...string) (*repoindex.Release, error) {
	o.t.Helper()
	path := o.path("dists/stable/updates/Release.new")
	write(o.t, path, []byte("Codename: stable\nDate: Sat, 01 Jan 2000 00:00:00 UTC\n"+fields+"SHA256:\n "+string(signature(nil))+" 0 main/binary-amd64/Packages\n"))
	err := o.Reprepro(o.t.Context(), path, outputs, func(name string) string { return environment[name] })
	release, other := repoindex.ParseRelease(read(o.t, path))
	o.want(other, nil)
	return release, err
}

func TestEachExportGetsALaterDateAlsoAfterAnInterruptedOne(t *testing.T) {
	withFixture(t, func(o *fixture) {
		o.signer.faults = []error{nil, errTimeout}
		for _, want := range []error{nil, errTimeout, nil, nil} { // the signer compares the dates
			_, err := o.export("", nil)
			o.want(err, want)
		}
		served := o.path("dists/stable/updates/Release")
		ahead := time.Now().Add(time.Minute)
		write(o.t, served, nil)
		o.want(os.Chtimes(served, ahead, ahead), nil)
		release, err := o.export("", nil)
		o.want(err, nil)
		if !release.Date.After(ahead) || !strings.Contains(o.output.String(), "dated in the future") {
			o.t.Errorf("dated %v after a file of %v:\n%s", release.Date, ahead, &o.output)
		}
		if at := modified(o.t, o.path("dists/stable/updates/InRelease.new")); !at.Equal(release.Date) {
			o.t.Errorf("InRelease has the time %v, want %v", at, release.Date)
		}
	})
}

func TestAReleaseFileStaysValidAsLongAsToolAndPolicyAllow(t *testing.T) {
	withFixture(t, func(o *fixture) {
		const day = "Valid-Until: Sun, 02 Jan 2000 00:00:00 UTC\n"
		for _, c := range []struct {
			field        string
			policy, want time.Duration
		}{{"", 0, 0}, {day, 0, 24 * time.Hour}, {day, 48 * time.Hour, 24 * time.Hour}, {day, time.Hour, time.Hour}, {"", time.Hour, time.Hour}} {
			o.signer.validity = c.policy
			release, err := o.export(c.field, nil)
			o.want(err, nil)
			if max(release.ValidUntil.Sub(release.Date), 0) != c.want {
				o.t.Errorf("%+v: valid from %v until %v", c, release.Date, release.ValidUntil)
			}
		}
	})
}

func TestRepreproGetsOnlyTheSignaturesThatItAsksFor(t *testing.T) {
	withFixture(t, func(o *fixture) {
		_, err := o.export("", nil, "", o.path("detached"))
		o.want(err, nil)
		dir := o.path("dists/stable/updates/")
		if exists(dir+"/InRelease.new") || exists(dir+"/Release.gpg.new") || !bytes.Equal(read(o.t, o.path("detached")), signature(read(o.t, dir+"/Release.new"))) {
			o.t.Errorf("written: %v", contents(o.t, o.dir))
		}
	})
}

func TestARefusalNamesTheExportThatPublishes(t *testing.T) {
	withFixture(t, func(o *fixture) {
		o.signer.faults = []error{errRefused}
		_, err := o.export("", map[string]string{
			"REPREPRO_BASE_DIR": "/srv/base", "REPREPRO_CONF_DIR": "/srv/base/conf", "REPREPRO_OUT_DIR": o.dir, "REPREPRO_DIST_DIR": o.path("dists"),
		})
		if want := ": reprepro -b /srv/base --outdir '" + o.dir + "' export stable/updates"; !strings.HasSuffix(advice(err), want) {
			o.t.Errorf("the advice is %q, want %q", advice(err), want)
		}
	})
}
