package setup

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

func TestTheFirstPolicyAndTheSignerHaveTheKeysOfTheRepository(t *testing.T) {
	for name, c := range map[string]struct {
		repository       string
		imported, shared bool
		want             string // the keys in the HSM
	}{
		"apt":                  {"apt", false, false, "[stable stable.apt]"},
		"apt with an old key":  {"apt", true, false, "[stable old:stable.apt]"},
		"apt with one old key": {"apt", true, true, "[old:stable]"},
		"pacman":               {"pacman", false, false, "[stable stable.pacman]"},
		"pacman with old key":  {"pacman", true, false, "[old:stable]"},
	} {
		in := newInstallation(t)
		in.Repository, in.Imported, in.Shared = c.repository, c.imported, c.shared
		if _, err := in.Plan().Make(t.Context()); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		chain, err := config.LoadPolicy(in.PolicyFile())
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var keys []string
		for _, k := range in.Keys() {
			keys = append(keys, map[bool]string{true: "old:"}[k.Imported]+k.ID)
		}
		p := chain.Newest()
		if got := fmt.Sprint(keys); got != c.want {
			t.Errorf("%s: keys %s, want %s", name, got, c.want)
		}
		suite, index, err := p.AdmitIndex(publisherName, "stable", c.repository)
		if err != nil || !index.Relations || slices.Contains(suite.Backends, "archlinux") != (c.repository == "pacman") {
			t.Fatalf("%s: index %+v of %+v, %v", name, index, suite, err)
		}
		if (index.Rule == attest.IndexAll) == c.imported {
			t.Errorf("%s: the rule is %s", name, index.Rule)
		}
		if !index.KeepExempted {
			t.Errorf("%s: the index of a new installation lacks keep_exempted", name)
		}
		signer, err := ReadSigner(in.Public(SignerFile))
		if err != nil || len(signer.Certificates) != len(keys) {
			t.Fatalf("%s: the signer has %+v, %v", name, signer, err)
		}
		for _, entry := range suite.Certificates {
			if _, held := signer.find(entry.Fingerprint); !held || entry.Shared != (len(keys) == 1) {
				t.Errorf("%s: %+v, held by the signer: %t", name, entry, held)
			}
		}
	}
}

func TestEachFormatHasInstructionsAndOthersAreRefused(t *testing.T) {
	c := Certificate{evidencetest.Certify(t, "index"), "/etc/reprosign/certificates/stable.asc"}
	for _, format := range policy.IndexFormats() {
		r, err := newRepository("stable", policy.Index{Name: "main", Format: format}, c, false, false)
		hasLines := len(r.ClientConfig) > 0 || format == policy.IndexRPM // Only the export can write its lines.
		if err != nil || !hasLines {
			t.Errorf("%s: %+v, %v", format, r, err)
		}
	}
	if _, err := instructionsFor("apk"); !errors.Is(err, indexformat.ErrUnknown) {
		t.Errorf("apk: %v", err)
	}
}
