package signer_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

const plainName, qualifiedName = "tool.bin", "hello@1.0@amd64@tool.bin"

func (b *bench) openVersion(t *testing.T, version string) *evidencetest.Other {
	t.Helper()
	return b.OpenVersion(t, evidencetest.Suite, evidencetest.Source, version, 1)
}

func TestAFileHasOneContentUnderAllSpellingsOfItsName(t *testing.T) {
	type file struct{ version, name, content string }
	for name, c := range map[string]struct {
		decided []file
		next    file
		refused bool
	}{
		"plain after qualified":    {[]file{{"1.0", qualifiedName, "a"}}, file{"1.0", plainName, "b"}, true},
		"qualified after plain":    {[]file{{"1.0", plainName, "a"}}, file{"1.0", qualifiedName, "b"}, true},
		"a respelt version":        {[]file{{"1.0", qualifiedName, "a"}}, file{"1.0.0", "hello@1.0.0@amd64@tool.bin", "b"}, true},
		"a respelt architecture":   {[]file{{"1.0", qualifiedName, "a"}}, file{"1.0", "hello@1.0@x86_64@tool.bin", "b"}, true},
		"after an unchanged file":  {[]file{{"0.9", plainName, "a"}, {"1.0", plainName, "a"}}, file{"1.0", qualifiedName, "b"}, true},
		"an earlier version's":     {[]file{{"0.9", plainName, "a"}, {"1.0", qualifiedName, "b"}}, file{"1.0", plainName, "a"}, true},
		"the same content":         {[]file{{"1.0", qualifiedName, "a"}}, file{"1.0", plainName, "a"}, false},
		"another version":          {[]file{{"0.9", plainName, "a"}}, file{"1.0", qualifiedName, "b"}, false},
		"another architecture":     {[]file{{"1.0", qualifiedName, "a"}}, file{"1.0", "hello@1.0@arm64@tool.bin", "b"}, false},
		"the first of two, again":  {[]file{{"1.0", qualifiedName, "a"}, {"1.0", plainName, "b"}}, file{"1.0", qualifiedName, "a"}, false},
		"the second of two, again": {[]file{{"1.0", qualifiedName, "a"}, {"1.0", plainName, "b"}}, file{"1.0", plainName, "b"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, evidencetest.Options{})
			for _, f := range c.decided {
				b.openVersion(t, f.version).Decide(t, b.World, evidencetest.File(t, f.name, f.content))
			}
			next := b.openVersion(t, c.next.version)
			b.publish(t)
			e := b.decide(t, b.caseOf(t, next, evidencetest.File(t, c.next.name, c.next.content))).Error
			if c.refused {
				wantRefusal(t, e, bus.KindDenied, "has other content in this suite already, under the name")
			} else if e != nil {
				t.Error(e)
			}
		})
	}
}

func TestTwoSpellingsAreNotDecidedBeforeTheLogKnows(t *testing.T) {
	for first, second := range map[string]string{plainName: qualifiedName, qualifiedName: plainName} {
		b := newBench(t, evidencetest.Options{})
		one := b.caseOf(t, b.openVersion(t, "1.0"), evidencetest.File(t, first, "a"))
		other := b.caseOf(t, b.openVersion(t, "1.0"), evidencetest.File(t, second, "b"))
		b.publish(t)
		if e := b.decide(t, one).Error; e != nil {
			t.Fatal(e)
		}
		wantRefusal(t, b.decide(t, other).Error, bus.KindNotReady, "a moment ago")
	}
}

// An earlier signer, or a second one at the same moment, can have decided the second spelling.
func TestASecondSpellingInTheLogIsNotSigned(t *testing.T) {
	b := newBench(t, evidencetest.Options{})
	first := b.openVersion(t, "1.0")
	second := b.caseOf(t, b.openVersion(t, "1.0"), evidencetest.File(t, plainName, "b"))
	req := b.signRequest(t)
	req.Decision = b.decide(t, second).Decision
	first.Decide(t, b.World, evidencetest.File(t, qualifiedName, "a"))
	req.Proof.Index = b.Log.Append(t, req.Decision, b.Signer.VerifierKey)
	req.Opening = second.Opening
	req.Request = second.Request
	req.Claim = nil
	req.Artifacts = second.Artifacts
	req.Votes = second.Votes
	_, state, err := attest.HashArtifact(strings.NewReader("b"), plainName, "deb")
	testkit.Check(t, err)
	req.States = []attest.State{state}
	b.publish(t)
	wantRefusal(t, b.signer.Sign(t.Context(), req).Error, bus.KindDenied, "under the name "+qualifiedName)
}

func TestDecisionsNamePropertiesOfSLSAOnlyIfThePolicyAsksForIt(t *testing.T) {
	for _, asked := range []bool{false, true} {
		b := newBench(t, evidencetest.Options{Change: func(p *policy.Policy) { p.SLSAProperties = asked }})
		result := b.decide(t, b.decideCase())
		b.wantDecided(t, result)
		if named := bytes.Contains(result.Decision.Payload, []byte(`"verifiedLevels":["REPROSIGN_REPRODUCED_2_OF_3","SLSA_BUILD_REPRODUCED"]`)); named != asked {
			t.Errorf("asked for properties %t, named %t: %s", asked, named, result.Decision.Payload)
		}
		// Whoever stole the statement key says the opposite.
		b = newBench(t, evidencetest.Options{
			Change: func(p *policy.Policy) { p.SLSAProperties = asked },
			Forge:  func(d *attest.Decision) { d.Reproduced = !d.Reproduced },
		})
		reply := b.signer.Sign(t.Context(), b.signRequest(t))
		if reply.Error == nil || reply.Error.Kind != bus.KindDenied || !strings.Contains(reply.Error.Message, "does not follow from the votes") {
			t.Errorf("asked for properties %t, and the decision says otherwise: %+v", asked, reply.Error)
		}
	}
}
