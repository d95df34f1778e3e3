package setup

import (
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/format/rpmswitch"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const shortSetting = "short_rpm_signatures_from"

func TestANewInstallationSignsShortFromTheStart(t *testing.T) {
	t.Parallel()
	if got := settingOf(t, installed(t).Place, SignerFile, shortSetting); got != "2000-01-01T00:00:00Z" {
		t.Errorf("the signer has %q", got)
	}
}

func TestAJoiningSignerGetsTheTimeOfTheSwitchAndInventsNone(t *testing.T) {
	t.Parallel()
	for _, isMove := range []bool{false, true} {
		in := installed(t)
		p := Place{Dir: t.TempDir()}
		editFile(t, in.Public(SignerFile), shortSetting, "# "+shortSetting)
		testkit.Must(joinSigner(t, in, p, secretsOf(t, in, isMove)))
		if got := settingOf(t, p, SignerFile, shortSetting); got != "" {
			t.Errorf("move %v: before the switch, the signer has %q", isMove, got)
		}

		const chosen attest.Time = 1_900_000_000
		testkit.Check(t, rpmswitch.Write(in.state(signerName), chosen))
		testkit.Must(joinSigner(t, in, p, secretsOf(t, in, isMove)))
		if got := settingOf(t, p, SignerFile, shortSetting); got != chosen.String() {
			t.Errorf("move %v: after the first signer has switched by itself, the signer has %q", isMove, got)
		}

		const switched = "2031-05-06T07:00:00Z"
		testkit.Check(t, in.edit(SignerFile, func(f *settingsFile) { f.set(shortSetting, switched) }))
		for _, joining := range []Place{p, {Dir: t.TempDir()}} {
			testkit.Must(joinSigner(t, in, joining, secretsOf(t, in, isMove)))
			if got := settingOf(t, joining, SignerFile, shortSetting); got != switched {
				t.Errorf("move %v: after the switch, the signer has %q", isMove, got)
			}
		}
	}
}
