package served_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/repo/served"
)

var (
	none    = bus.IndexVersion{}
	earlier = bus.IndexVersion{Request: attest.Digest{1}, Time: 100, IsSigned: true}
	lost    = bus.IndexVersion{Request: attest.Digest{2}, Time: 200}
	later   = bus.IndexVersion{Request: attest.Digest{3}, Time: 300, IsSigned: true}
)

func TestCompare(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		host, last bus.IndexVersion
		want       served.Standing
	}{
		{none, none, served.Current},
		{later, later, served.Current},
		{earlier, none, served.Current},
		{none, later, served.Behind},
		{earlier, later, served.Behind},
		{lost, none, served.Ahead},
		{lost, earlier, served.Ahead},
		{lost, later, served.Diverged},
	} {
		if got := served.Compare(test.host, test.last); got != test.want {
			t.Errorf("Compare(%v, %v) = %s, want %s", test.host, test.last, got, test.want)
		}
	}
}

func TestFindings(t *testing.T) {
	t.Parallel()
	p := &policy.Policy{Suites: []policy.Suite{{Name: "stable", Indexes: []policy.Index{{Name: "apt", Format: policy.IndexApt}}}}}
	apt := bus.IndexName{Suite: "stable", Index: "apt"}
	for name, test := range map[string]struct {
		record bus.HostRecord
		advice string // empty for no finding
	}{
		"arrived":                     {bus.HostRecord{Index: apt, Served: later, Last: later, IsAnnounced: true}, ""},
		"no upload was ever reported": {bus.HostRecord{Index: apt, Last: later}, ""},
		"an older job has published":  {bus.HostRecord{Index: apt, Served: earlier, Last: later}, ""},
		"not in the policy":           {bus.HostRecord{Index: bus.IndexName{Suite: "stable", Index: "old"}, Last: later, IsAnnounced: true}, ""},
		"not arrived": {
			bus.HostRecord{Index: apt, Served: earlier, Last: later, IsAnnounced: true, Remote: "private:www"},
			"deliver it with `reprosign publish --remote private:www`",
		},
		"a lost release": {
			bus.HostRecord{Index: apt, Served: lost, Last: earlier, Lost: []string{"hello 1.2"}},
			"submit hello 1.2 again, or repeat the job that did so, and then run `reprosign publish DIR`",
		},
		"a lost index": {bus.HostRecord{Index: apt, Served: lost, Last: earlier, Remote: "private:www"}, "run `reprosign publish --remote private:www`"},
	} {
		findings := served.Findings(p, []bus.HostRecord{test.record})
		if (test.advice == "") != (len(findings) == 0) || len(findings) > 0 && !strings.Contains(findings[0].Advice, test.advice) {
			t.Errorf("%s: got %+v, want the advice %q", name, findings, test.advice)
		}
		for _, f := range served.WithoutAddresses(findings) {
			if strings.Contains(f.Text+f.Advice, "private") {
				t.Errorf("%s: the public finding %+v names the host", name, f)
			}
		}
	}
}

var addresses = map[string]bool{ // whether they may be shown
	"/srv/www":            true,
	"r2:packages/apt":     true,
	"git+file:///srv/a#b": true,
	"git+https://example.org/team/site.git#pages:packages": true,
	"git+git@example.org:team/site.git#pages":              true,
	"git+ssh://git@example.org/site.git#pages":             true,

	"": false,
	"git+https://user:secret@example.org/site.git#pages": false,
	"git+https://secret@example.org/site.git#pages":      false,
	"git+ext::sh -c id#pages":                            false,
	"git+ssh://-oProxyCommand=id/site#pages":             false,
	":s3,secret_access_key=secret:packages":              false,
	"r2,endpoint=elsewhere:packages":                     false,
	"--config=other":                                     false,
	"/srv/www\n":                                         false,
	"/srv/`id`":                                          false,
	"/" + strings.Repeat("a", 300):                       false,
}

func TestSafeAddress(t *testing.T) {
	t.Parallel()
	for address, isSafe := range addresses {
		if got := served.SafeAddress(address); (got == address) != isSafe {
			t.Errorf("SafeAddress(%q) = %q", address, got)
		}
	}
}

func FuzzSafeAddress(f *testing.F) {
	for address := range addresses {
		f.Add(address)
	}
	f.Fuzz(func(t *testing.T, address string) {
		got := served.SafeAddress(address)
		hasUser := strings.Contains(strings.Replace(got, "git@", "", 1), "@")
		if hasUser || got[0] == '-' || got != words.Plain(got) || strings.ContainsAny(got, " `$'\"=,;") {
			t.Errorf("SafeAddress(%q) = %q", address, got)
		}
	})
}
