package policy_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
)

func TestInvalidIndexesAreRefused(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(s *policy.Suite)
		want   string
	}{
		"an empty list":               {func(s *policy.Suite) { s.Indexes = []policy.Index{} }, "indexes: 0 entries"},
		"a name twice":                {func(s *policy.Suite) { s.Indexes[1].Name = "main" }, `two indexes are named "main"`},
		"an unknown format":           {func(s *policy.Suite) { s.Indexes[0].Format = "apk" }, "expected one of [apt pacman rpm]"},
		"rpm with a validity":         {func(s *policy.Suite) { s.Indexes[0] = forRPM(policy.Index{Validity: 60}) }, "has no validity"},
		"rpm with relations":          {func(s *policy.Suite) { s.Indexes[0] = forRPM(policy.Index{Relations: true}) }, "has no member relations"},
		"rpm with a published name":   {func(s *policy.Suite) { s.Indexes[0] = forRPM(policy.Index{PublishedAs: "el9"}) }, "has no published_as"},
		"an unknown rule":             {func(s *policy.Suite) { s.Indexes[0].Rule = "some" }, `rule "some"`},
		"an unknown publisher":        {func(s *policy.Suite) { s.Indexes[0].Publishers = []string{"eve"} }, `publisher "eve"`},
		"nobody who may request it":   {func(s *policy.Suite) { s.Indexes[0].Publishers = nil }, "publisher: 0 entries"},
		"an unknown other suite":      {func(s *policy.Suite) { s.Indexes[0].Also = []string{"sid"} }, "not another suite"},
		"itself as the other suite":   {func(s *policy.Suite) { s.Indexes[0].Also = []string{"stable"} }, "not another suite"},
		"a pattern that is none":      {func(s *policy.Suite) { s.Indexes[0].Unchecked = []string{"[a"} }, "not a pattern"},
		"pacman with a validity":      {func(s *policy.Suite) { s.Indexes[1].Validity = 60 }, "has no validity"},
		"a validity of years":         {func(s *policy.Suite) { s.Indexes[0].Validity = 1 << 30 }, "validity"},
		"apt with an architecture":    {func(s *policy.Suite) { s.Indexes[0].Architecture = "amd64" }, "has no architecture"},
		"a published name with blank": {func(s *policy.Suite) { s.Indexes[0].PublishedAs = "old stable" }, "published_as"},
		"no certificate":              {func(s *policy.Suite) { s.Certificates = s.Certificates[:2] }, `index "core" is signed by 0 certificates`},
		"a certificate twice":         {func(s *policy.Suite) { s.Certificates[2].Index = "main" }, `listed twice for index "main"`},
		"three certificates":          {func(s *policy.Suite) { s.Certificates = append(s.Certificates, forMain("A"), forMain("B")) }, "signed by 3 certificates"},
		"a certificate without index": {func(s *policy.Suite) { s.Certificates[2].Index = "" }, "not one of the suite"},
		"one certificate for both":    {func(s *policy.Suite) { s.Certificates[2].Shared = false }, "serves another suite or use already"},
		"artifacts' certificate too":  {func(s *policy.Suite) { s.Certificates[1].Fingerprint = s.Certificates[0].Fingerprint }, "serves another suite or use already"},
		"artifacts with an index":     {func(s *policy.Suite) { s.Certificates[0].Index = "main" }, "names no index"},
		"shared in one entry only":    {func(s *policy.Suite) { s.Certificates[0].Fingerprint = s.Certificates[1].Fingerprint }, "set shared: true wherever"},
		"shared artifacts twice": {func(s *policy.Suite) {
			s.Certificates[0].Shared = true
			s.Certificates = append(s.Certificates, s.Certificates[0])
		}, "listed twice"},
		"no certificate for artifacts": {func(s *policy.Suite) { s.Certificates = s.Certificates[1:] }, "artifact certificates: 0 entries"},
	} {
		p := goldenIndexes()
		test.change(&p.Suites[0])
		if err := p.Check(); !errors.Is(err, attest.ErrMalformed) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", name, err, test.want)
		}
	}
}

func forRPM(x policy.Index) policy.Index {
	x.Name = "main"
	x.Format = policy.IndexRPM
	x.Rule = attest.IndexAll
	x.Publishers = []string{"builds"}
	return x
}

func TestOnlyAnIndexForRPMNeedsFormat6(t *testing.T) {
	t.Parallel()
	p := goldenIndexes()
	p.Suites[0].RPMHeaders = true
	if p.Format() >= 6 {
		t.Fatalf("format %d without such an index", p.Format())
	}
	p.Suites[0].Indexes[0] = forRPM(policy.Index{})
	if err := p.Check(); err != nil || p.Format() != 6 {
		t.Errorf("format %d, %v", p.Format(), err)
	}
}

func forMain(digit string) policy.Certificate {
	return policy.Certificate{Fingerprint: strings.Repeat(digit, 40), Use: policy.UseIndex, Index: "main"}
}

func TestASecondCertificateOfAnIndexNeedsFormat3(t *testing.T) {
	t.Parallel()
	p := goldenIndexes()
	s := &p.Suites[0]
	if p.Format() != 2 {
		t.Fatalf("format %d with one certificate", p.Format())
	}
	s.Certificates = append(s.Certificates, forMain("A"))
	if err := p.Check(); err != nil || p.Format() != 3 {
		t.Errorf("format %d, %v", p.Format(), err)
	}
	if got := s.IndexCertificates("main"); len(got) != 2 || got[0] != s.Certificates[1] || got[1] != forMain("A") {
		t.Errorf("certificates of the index: %v", got)
	}
}

func TestACertificateSignsFilesAndIndexesIfEveryEntryIsShared(t *testing.T) {
	t.Parallel()
	p := goldenIndexes()
	s := &p.Suites[0]
	key := s.Certificates[1].Fingerprint
	if err := s.MaySign(key); err == nil {
		t.Error("a certificate that only indexes share may sign files")
	}
	// After the entries of the indexes, so that the first match is not the answer.
	s.Certificates = append(s.Certificates[1:], policy.Certificate{Fingerprint: key, Use: policy.UseArtifacts, Shared: true})
	if err := errors.Join(p.Check(), s.MaySign(key)); err != nil || p.Format() != 3 {
		t.Errorf("format %d, %v", p.Format(), err)
	}
	if err := p.Suites[1].MaySign(key); err == nil {
		t.Error("it may sign files of a suite that does not list it")
	}
	if suites, indexes := p.Uses(key); suites != 1 || indexes != 2 {
		t.Errorf("it signs %d suites and %d indexes", suites, indexes)
	}
}

func TestOnlyPublishersThatAnIndexNamesMayRequestIt(t *testing.T) {
	t.Parallel()
	p := goldenIndexes()
	for _, test := range []struct {
		publisher, suite, index string
		want                    bool
	}{
		{"builds", "stable", "main", true},
		{"builds", "stable", "core", true},
		{"eve", "stable", "main", false},
		{"builds", "testing", "main", false},
		{"builds", "stable", "extra", false},
	} {
		if _, _, err := p.AdmitIndex(test.publisher, test.suite, test.index); (err == nil) != test.want {
			t.Errorf("%+v: %v", test, err)
		}
	}
	if x := &p.Suites[0].Indexes[0]; !x.MayMiss("main/debian-installer/binary-amd64/Packages.xz") || x.MayMiss("main/binary-amd64/Packages.xz") {
		t.Error("patterns of unchecked files match otherwise than whole names")
	}
}
