package setup

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/internal/config"
)

func TestTheFirstPolicyAndTheSignerHaveTheKeysOfTheRepository(t *testing.T) {
	for name, c := range map[string]struct {
		repository       string
		imported, shared bool
		want             string // the keys in the HSM
		format           uint64
	}{
		"apt":                  {"apt", false, false, "[stable stable.apt]", 2},
		"apt with an old key":  {"apt", true, false, "[stable old:stable.apt]", 2},
		"apt with one old key": {"apt", true, true, "[old:stable]", 3},
		"pacman":               {"pacman", false, false, "[stable stable.pacman]", 3},
		"pacman with old key":  {"pacman", true, false, "[old:stable]", 3},
	} {
		h := newHouse(t)
		h.Repository, h.Imported, h.Shared = c.repository, c.imported, c.shared
		if _, err := h.Plan().Make(t.Context()); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		chain, err := config.LoadPolicy(h.PolicyFile())
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var keys []string
		for _, k := range h.Keys() {
			keys = append(keys, map[bool]string{true: "old:"}[k.Imported]+k.ID)
		}
		p := chain.Newest()
		if got := fmt.Sprint(keys); got != c.want || p.Format() != c.format {
			t.Errorf("%s: keys %s and format %d, want %s and %d", name, got, p.Format(), c.want, c.format)
		}
		suite, index, err := p.AdmitIndex(publisherName, "stable", c.repository)
		if err != nil || index.Rule != FirstRule || slices.Contains(suite.Backends, "archlinux") != (c.repository == "pacman") {
			t.Fatalf("%s: index %+v of %+v, %v", name, index, suite, err)
		}
		signer, err := ReadSigner(h.Public(SignerFile))
		if err != nil || len(signer.Certificates) != len(keys) {
			t.Fatalf("%s: the signer has %+v, %v", name, signer, err)
		}
		for _, entry := range suite.Certificates {
			if _, held := signer.Find(entry.Fingerprint); !held || entry.Shared != (len(keys) == 1) {
				t.Errorf("%s: %+v, held by the signer: %t", name, entry, held)
			}
		}
	}
}
