package roots

import (
	"errors"
	"io"
	"testing"

	"github.com/reprosign/reprosign/attest/buildenv"
	"github.com/reprosign/reprosign/attest/policy"
)

func TestEveryIndexFormatHasAnInstallerAndOthersAreRefused(t *testing.T) {
	t.Parallel()
	for _, format := range policy.IndexFormats() {
		if format == policy.IndexRPM {
			continue // No archive may have this format.
		}
		if i, err := installerOf(format); err != nil || i.install == nil || i.open == nil || i.packageLine == nil || i.packageLine.NumSubexp() != 2 {
			t.Errorf("%s: got %+v, %v", format, i, err)
		}
	}
	if _, err := installerOf("yum"); !errors.Is(err, ErrInstall) {
		t.Errorf("an unknown format: %v", err)
	}
}

func TestTheOutputOfAPackageManagerNamesThePackageThatFailed(t *testing.T) {
	t.Parallel()
	for format, output := range map[policy.IndexFormat]string{
		policy.IndexApt:    "Unpacking a (1)\ndpkg: error processing package b (--install):\nSetting up a (1) ...\n",
		policy.IndexPacman: "Unpacking a\ninstalling b...\ninstalling unlisted...\n",
	} {
		seen := &progress{packageLine: installers[format].packageLine, packages: []buildenv.Package{{Name: "a"}, {Name: "b"}}}
		if _, err := io.WriteString(seen, output); err != nil || seen.at == nil || seen.at.Name != "b" {
			t.Errorf("%s: got %v, %v, want package b", format, seen.at, err)
		}
	}
}
