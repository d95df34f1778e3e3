//go:build long

package guides_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// noRPM begins the finding that hello has no rpm.
const noRPM = "suite stable has no rpm of hello"

// deleteRPMEntries is an editor that deletes the index rpm and its certificate from a policy.
const deleteRPMEntries = `cat >editor <<'END'
perl -0pi -e 's/^  - .*\n(?: {4}.*\n)*/my $entry = $&; $entry =~ m{\b(index|format): rpm$}m ? "" : $entry/gme' "$1"
END
export EDITOR='sh editor'
`

// awaitNoGap waits until doctor no longer reports that hello has no rpm.
func (j *quorumJob) awaitNoGap(t *testing.T) {
	t.Helper()
	testkit.Await(t, "the end of the finding", func() error {
		if printed := j.Run(t, "reprosign doctor ./reprosign || true"); strings.Contains(printed, noRPM) {
			return errors.New(printed)
		}
		return nil
	})
}

func TestLongReleaseJobAndDoctorWarnUntilAProductHasAnRPM(t *testing.T) {
	t.Parallel()
	j := newQuorumJob(t, newGitHubJob())
	wantAbsent(t, j.Run(t, "reprosign doctor ./reprosign || true"), noRPM)

	// The repository gets no repomd.xml.
	j.Run(t, debBuildFile+"\ngit -C hello add .")
	wantCount(t, j.wantShortLog(t, "v1.0"), 1, "warning: "+noRPM+", so", "build-file.md#a-deb-of-your-own")
	j.BackUp(t, "reprosign")
	harness.Expect(t, awaitDoctor(t, j.Machine, "./reprosign", noRPM+", so"), "status 7")

	j.Run(t, nineFiles+"\ngit -C hello add .")
	wantAbsent(t, j.wantShortLog(t, "v1.1"), noRPM)
	j.awaitNoGap(t)
}

func TestLongReleaseJobAndDoctorWarnUntilThePageOffersNoRPMs(t *testing.T) {
	t.Parallel()
	j := newQuorumJob(t, newGitHubJob())
	j.Run(t, "sed -i '/^  mv rpm/d' hello/.reprosign.yaml\ngit -C hello add .")
	const onlyKeyring = noRPM + " other than the keyring package"
	wantCount(t, j.wantShortLog(t, "v1.0"), 1, onlyKeyring, "troubleshooting.md#a-product-has-no-deb-or-no-rpm")
	awaitDoctor(t, j.Machine, "./reprosign", onlyKeyring)

	steps := harness.Block(t, "operate/troubleshooting.md#a-product-has-no-deb-or-no-rpm", "one")
	j.Run(t, asAdmin+deleteRPMEntries+"REMOTE="+j.remote+"\n"+steps)
	j.awaitNoGap(t)
	wantAbsent(t, j.Run(t, "git -C hello show gh-pages:packages/install/index.html"), "dnf install")

	j.Run(t, "rm -r hello/keyring\ncp -r trust/keyring hello\nsed -i '/build --rpm/d' hello/.reprosign.yaml\ngit -C hello add .")
	wantAbsent(t, j.wantShortLog(t, "v1.1"), "rpm")
	j.wantListed(t, "1.0 1.1")
}
