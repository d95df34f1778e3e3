package setup

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestOnlyTheNewKeysThatSignForRPMDoNotExpire(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		answers Answers
		want    []string // the keys that do not expire
	}{
		"the quick start":  {Answers{Repository: "apt,rpm", Git: true}, []string{"stable", "stable.rpm"}},
		"Ed25519 for rpm":  {Answers{Repository: "rpm", KeyType: Ed25519}, []string{"stable", "stable.rpm"}},
		"tags without dnf": {Answers{Repository: "apt", Git: true}, []string{"stable"}},
		"RSA for apt":      {Answers{Repository: "apt", KeyType: RSA4096}, nil},
	} {
		c.answers.Suite = "stable"
		c.answers.HSM = SoftwareHSM
		var lasting []string
		for _, k := range c.answers.Keys() {
			if k.lifetime() == 0 {
				lasting = append(lasting, k.ID)
			}
		}
		if diff := cmp.Diff(c.want, lasting); diff != "" {
			t.Errorf("%s: the keys that do not expire differ (-want +got):\n%s", name, diff)
		}
	}
}
