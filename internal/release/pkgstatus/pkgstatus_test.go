package pkgstatus_test

import (
	"slices"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/release/pkgstatus"
)

func TestWhichTriesCount(t *testing.T) {
	t.Parallel()
	type try struct {
		part, rebuild string
		result        pkgstatus.Result
	}
	const equal, waiting, failed, differs = pkgstatus.Equal, pkgstatus.Waiting, pkgstatus.Failed, pkgstatus.Differs
	for name, c := range map[string]struct {
		tries []try
		want  []byte // positions of the tries, the worst first
	}{
		"none":                           {},
		"the last try":                   {[]try{{"", "", differs}, {"", "", failed}}, []byte{1}},
		"an equal try, whatever follows": {[]try{{"any", "", equal}, {"any", "", differs}, {"any", "", waiting}}, []byte{0}},
		"the worse part":                 {[]try{{"any", "", equal}, {"all", "", waiting}}, []byte{1, 0}},
		"a difference before a failure":  {[]try{{"any", "", failed}, {"all", "", differs}}, []byte{1, 0}},
		"both parts after the whole":     {[]try{{"binary", "", differs}, {"any", "", equal}, {"all", "", equal}}, []byte{1, 2}},
		"one part after the whole":       {[]try{{"binary", "", differs}, {"any", "", equal}}, []byte{0, 1}},
		"a binary-only rebuild":          {[]try{{"any", "", equal}, {"all", "", equal}, {"any", "+b1", differs}}, []byte{2, 1}},
		"the newest of such rebuilds":    {[]try{{"any", "+b10", failed}, {"any", "+b9", equal}, {"any", "", equal}}, []byte{0}},
	} {
		var tries []pkgstatus.Try
		for i, try := range c.tries {
			parameters := map[string]string{"build": try.part}
			if try.rebuild != "" {
				parameters["changelog_entry"] = "hello (1.0-1" + try.rebuild + `) sid; urgency=low, binary-only=yes\n`
			}
			tries = append(tries, pkgstatus.Try{Release: attest.Digest{byte(i)}, Recipe: attest.Recipe{Parameters: parameters}, Result: try.result})
		}
		var got []byte
		for _, try := range pkgstatus.Counted(tries) {
			got = append(got, try.Release[0])
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestVersionsAreOrderedAsTheirAuthorsMeanThem(t *testing.T) {
	t.Parallel()
	for backend, ascending := range map[string][]string{
		"debian":    {"1.0~rc1-1", "1.0-1", "1.0rc1-1", "1.9-1", "1.10-1", "1:0.1-1"},
		"archlinux": {"1.0rc1-1", "1.0-1", "1.0.1-1", "1:0.1-1"},
		"git":       {"1.0.0-alpha.1", "1.0.0b2", "1.0.0-rc.1", "v1.0.0", "1.0.0.post1", "1.9.0", "v1.10.0"},
	} {
		for i, later := range ascending[1:] {
			if pkgstatus.Order(backend)(ascending[i], later) >= 0 {
				t.Errorf("%s: %s is not before %s", backend, ascending[i], later)
			}
		}
	}
}
