//go:build long

package guides_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// The publisher keeps the trust file of the first day through two rotations of all keys. Each stage
// makes a release, and the later stages run every command on it. The steps are the functions of
// testdata/rotation.sh.
func TestLongEarlierReleasesVerifyThroughTwoRotations(t *testing.T) {
	t.Parallel()
	one := harness.NewGuide(t, "one").Machines["one"]
	one.Run(t, "reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --hsm software --dir reprosign")
	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml"}
	one.Start(t, "reprosign run reprosign")
	one.Ready(t)
	home := harness.Workspace{Dir: filepath.Join(one.Guide.Dir, "home")}
	home.Write(t, "rotation.sh", string(testkit.Must(os.ReadFile("testdata/rotation.sh"))))
	const withSteps = ". ./rotation.sh\nset -x\n"
	one.Run(t, withSteps+"set_up")

	for i, stage := range []struct {
		name, change string
		oldest       int   // the number of the oldest key in the policy
		signers      []int // for each release so far, the key whose signature its files must get
	}{
		{"before", "", 1, []int{1}},
		{"during", "begin_rotation 1 2", 1, []int{1, 1}},
		{"after", "end_rotation 1", 2, []int{1, 1, 2}},
		{"during the second", "begin_rotation 2 3", 2, []int{1, 1, 2, 2}},
		{"after the second", "end_rotation 2", 3, []int{1, 1, 2, 2, 3}},
	} {
		one.Run(t, withSteps+fmt.Sprintf("release %d\n%s\nexport_trust %[1]d", i+1, stage.change))
		for release, key := range stage.signers {
			steps := []string{"check_fetch", "check_submit", "check_wait", "check_attach", "check_saved", "check_dashboard", "check_approvals"}
			if release == i { // The repositories list only the last release.
				steps = append(steps, "check_repositories")
			}
			keyring := "trust/releases.pgp"
			if key < stage.oldest {
				keyring = "trust/retired/releases.pgp"
			}
			variables := fmt.Sprintf("version=%d key=%d keyring=%s\n", release+1, key, keyring)
			for _, step := range steps {
				t.Run(fmt.Sprintf("%s/release %d/%s", stage.name, release+1, step), func(t *testing.T) {
					one.Run(t, withSteps+variables+"rm -rf out\n"+step)
				})
			}
		}
	}
}
