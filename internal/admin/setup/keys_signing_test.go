package setup

import "testing"

func TestNoNewKeyOfARepositoryExpires(t *testing.T) {
	t.Parallel()
	for _, repository := range []string{"apt", "pacman", "rpm"} {
		answers := Answers{Repository: repository, Suite: "stable", HSM: SoftwareHSM}
		for _, k := range answers.Keys() {
			if lifetime := k.lifetime(); lifetime != 0 {
				t.Errorf("for %s, key %s expires after %v", repository, k.ID, lifetime)
			}
		}
	}
}
