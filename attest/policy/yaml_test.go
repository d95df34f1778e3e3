package policy_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"filippo.io/mldsa"
	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// goldens are policies in both forms. Those without witnesses must stay what
// they were before there were any, to the byte.
var goldens = []struct {
	yaml, json string
	policy     func() policy.Policy
}{
	{goldenYAML, goldenJSON, golden},
	{"testdata/witnessed.yaml", "testdata/witnessed.json", goldenWitnessed},
	{"testdata/indexes.yaml", "testdata/indexes.json", goldenIndexes},
	{"testdata/mldsa44.yaml", "testdata/mldsa44.json", goldenMLDSA44},
}

const goldenYAML, goldenJSON = "testdata/policy.yaml", "testdata/policy.json"

// golden is a policy that uses every member.
func golden() policy.Policy {
	p := newPolicy(2, 1, "alpha", "beta", "gamma")
	p.Serial, p.Previous = 2, digest("policy 1")
	p.Rebuilders[1].Architectures = []string{"amd64", "386"} // a word that looks like a number
	p.Suites[0].Recipes = []attest.Digest{digest("executable")}
	p.Suites[0].Settle = 5400
	return p
}

// goldenWitnessed is the golden policy with what came later: witnesses, and
// the age of checkpoints.
func goldenWitnessed() policy.Policy {
	p := golden()
	p.Log.Operator = "example"
	p.Witnesses = policy.Witnesses{Quorum: 2, Keys: []policy.Witness{
		witness("witness.example.com/w1", "one"), witness("two", "two"), witness("three", "three"),
	}}
	p.Suites[0].MaxCheckpointAge = 600
	return p
}

// goldenMLDSA44 is the witnessed policy with the rest of format 2: a witness's key of
// type ML-DSA-44, and properties of SLSA.
func goldenMLDSA44() policy.Policy {
	p := goldenWitnessed()
	private := testkit.Must(mldsa.NewPrivateKey(mldsa.MLDSA44(), make([]byte, mldsa.PrivateKeySize)))
	p.Witnesses.Keys[2].Key = testkit.Must(attest.NewCosigningKey("three", private)).VerifierKey
	p.SLSAProperties = true
	return p
}

// goldenArchives is the golden policy with archives for build environments, of format 2.
func goldenArchives() policy.Policy {
	p := golden()
	p.Archives = []policy.Archive{
		{
			Name: "trixie", Format: policy.IndexApt, Release: "trixie", Components: []string{"main", "contrib"}, Keys: []string{fmt.Sprintf("%040X", 10)},
			URLs: []string{"https://deb.example.org/debian", "https://mirror.example.net/debian"}, Snapshots: "https://old.example.org/archive/debian",
		},
		{
			Name: "trixie-security", Format: policy.IndexApt, Release: "trixie-security", Components: []string{"main"}, Keys: []string{fmt.Sprintf("%040X", 11)},
			URLs: []string{"https://deb.example.org/debian-security"}, With: []string{"trixie"},
		},
		{Name: "core", Format: policy.IndexPacman, Release: "core", Keys: []string{fmt.Sprintf("%040X", 12)}, URLs: []string{"https://arch.example.org/core/os/x86_64"}},
	}
	p.Suites[0].Archives, p.Suites[0].KeepPackages = []string{"trixie", "trixie-security"}, 90*86400
	return p
}

// goldenIndexes is the golden policy with repository indexes, of format 2.
func goldenIndexes() policy.Policy {
	p := golden()
	testing := p.Suites[0]
	testing.Name = "testing"
	testing.Certificates = []policy.Certificate{{Fingerprint: fmt.Sprintf("%040X", 1), Use: policy.UseArtifacts}}
	p.Suites = append(p.Suites, testing)
	p.Suites[0].Indexes = []policy.Index{
		{
			Name: "main", Format: policy.IndexApt, Rule: attest.IndexNew, Publishers: []string{"builds"},
			Also: []string{"testing"}, Validity: 7 * 86400, Unchecked: []string{"*/debian-installer/*/Packages.xz"},
		},
		{Name: "core", Format: policy.IndexPacman, Rule: attest.IndexAll, Publishers: []string{"builds"}},
	}
	p.Suites[0].Certificates = append(p.Suites[0].Certificates,
		policy.Certificate{Fingerprint: fmt.Sprintf("%040X", 2), Use: policy.UseIndex, Index: "main", Shared: true},
		policy.Certificate{Fingerprint: fmt.Sprintf("%040X", 2), Use: policy.UseIndex, Index: "core", Shared: true})
	return p
}

func read(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(name)
	testkit.Check(t, err)
	return data
}

func TestYAMLAndJSONSayTheSame(t *testing.T) {
	t.Parallel()
	for _, g := range goldens {
		p := g.policy()
		yaml, json := testkit.Must(p.YAML()), testkit.Must(p.Encode())
		if *update {
			for name, data := range map[string][]byte{g.yaml: yaml, g.json: json} {
				testkit.Check(t, os.WriteFile(name, data, 0o600))
			}
		}
		if diff := cmp.Diff(string(read(t, g.yaml)), string(yaml)); diff != "" {
			t.Errorf("%s (-golden +got):\n%s", g.yaml, diff)
		}
		if diff := cmp.Diff(string(read(t, g.json)), string(json)); diff != "" {
			t.Errorf("%s (-golden +got):\n%s", g.json, diff)
		}
		fromYAML, err := policy.ParseYAML(yaml)
		testkit.Check(t, err)
		if got := testkit.Must(fromYAML.Encode()); !bytes.Equal(got, json) {
			t.Errorf("%s says %s, want %s", g.yaml, got, json)
		}
		if got := testkit.Must(testkit.Must(policy.Parse(json)).YAML()); !bytes.Equal(got, yaml) {
			t.Errorf("%s says\n%s\nwant\n%s", g.json, got, yaml)
		}
	}
}

func TestYAMLIsReadStrictly(t *testing.T) {
	t.Parallel()
	good := string(read(t, goldenYAML))
	for name, test := range map[string]struct{ old, new, want string }{
		"unknown key":          {"serial: 2", "serial: 2\nsuite: x", `"suite"`},
		"key in another case":  {"serial: 2", "Serial: 2", `"Serial"`},
		"camel case":           {"max_dissent", "maxDissent", `"maxDissent"`},
		"key twice":            {"serial: 2", "serial: 2\nserial: 2", "already defined"},
		"fraction":             {"threshold: 2", "threshold: 2.5", "line 10"},
		"quoted number":        {"serial: 2", `serial: "2"`, "serial"},
		"hexadecimal number":   {"serial: 2", "serial: 0x2", "line 1"},
		"octal number":         {"serial: 2", "serial: 02", "line 1"},
		"number with a sign":   {"serial: 2", "serial: +2", "line 1"},
		"null":                 {"serial: 2", "serial: null", "Null"},
		"missing value":        {"serial: 2", "serial:", "Null"},
		"anchor":               {"serial: 2", "serial: &a 2", "Anchor"},
		"tag":                  {"serial: 2", "serial: !!int 2", "Tag"},
		"block scalar":         {"origin: log.example.org", "origin: |\n    log.example.org", "Literal"},
		"several documents":    {"serial: 2", "serial: 2\n---\nserial: 2", "documents"},
		"a word for a list":    {"sources:\n  - hello\n  - lib*", "sources: hello", "sources"},
		"a number for a word":  {`"386"`, "386", "architectures"},
		"yes for true":         {"serial: 2", "serial: 2\ninsecure: yes", "insecure"},
		"duration in a number": {"settle: 1h30m", "settle: 5400", "settle"},
		"fraction of a second": {"settle: 1h30m", "settle: 1.5s", "whole seconds"},
		"settle missing":       {"  settle: 1h30m\n", "", "settle is missing"},
		"no checkpoint age":    {"retries: 2", "retries: 2\n  max_checkpoint_age: 0s", "leave it out for 1h"},
		"a day first":          {`"2023-11-14T22:13:20Z"`, "01/02/2024", `line 3, column 9: issued: time "01/02/2024" is not written like`},
		"a zone's name":        {`"2023-11-14T22:13:20Z"`, "2023-11-14 22:13:20 IST", "is not written like"},
		"a number for a time":  {`"2023-11-14T22:13:20Z"`, "1700000000", "is not written like"},
		"a list for a time":    {`"2023-11-14T22:13:20Z"`, "[2023-11-14]", "is not written like"},
		"no such day":          {`"2023-11-14T22:13:20Z"`, "2023-11-31", "does not exist"},
		"before 1970":          {`"2023-11-14T22:13:20Z"`, "1970-01-01T00:00:00+01:00", "outside the years"},
		"mistyped key":         {"key: alpha+", "key: alpha+0", "key id"},
		"what Check refuses":   {"threshold: 2", "threshold: 1", "at least 2 needed"},
		"a long line":          {"serial: 2", "serial: 2 # " + strings.Repeat("x", 5000), "a line of YAML"},
		"deep nesting":         {"serial: 2", "serial: " + strings.Repeat("[\n", 5000), "brackets and braces"},
		"too much":             {"serial: 2", "serial: 2" + strings.Repeat("\n", policy.MaxPolicy), "bytes of YAML"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bad := strings.Replace(good, test.old, test.new, 1)
			if bad == good {
				t.Fatalf("%q is not in the golden policy", test.old)
			}
			if _, err := policy.ParseYAML([]byte(bad)); err == nil || !strings.Contains(err.Error(), test.want) || !errors.Is(err, attest.ErrMalformed) {
				t.Errorf("error %v, want malformed and %q", err, test.want)
			}
		})
	}
	for _, bad := range []string{"", "# nothing", "- a", "word", "[]", "{}", "a: *b", "? [a]: b", "<<: {serial: 1}"} {
		if _, err := policy.ParseYAML([]byte(bad)); !errors.Is(err, attest.ErrMalformed) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestYAMLIsWhatAdminsType(t *testing.T) {
	t.Parallel()
	p := golden()
	p.Suites[0].Certificates[0].Fingerprint = strings.Repeat("0123456789", 4)
	p.Suites[0].Recipes[0] = testkit.Must(attest.ParseDigest(strings.Repeat("1", 60) + "e100"))
	p.Publishers[0].Sources = []string{"*", "null", "true", "1.5", "0x10", "~", "-", "a:b", "#c", "yes", "&d", "2023-11-14"}
	yaml := testkit.Must(p.YAML())
	// Times need no quotes, and comments are free.
	typed := "# the second one\n" + strings.ReplaceAll(string(yaml), `"2023-11-14T22:13:20Z"`, "2023-11-14T22:13:20Z # a comment")
	for _, y := range []string{string(yaml), typed} {
		got, err := policy.ParseYAML([]byte(y))
		if err != nil {
			t.Fatalf("%v\n%s", err, y)
		}
		if diff := cmp.Diff(string(testkit.Must(p.Encode())), string(testkit.Must(got.Encode()))); diff != "" {
			t.Errorf("policy (-want +got):\n%s", diff)
		}
	}
}

func TestTimesAreTypedInManyWaysAndSignedInOne(t *testing.T) {
	t.Parallel()
	good := string(testkit.Must(golden().YAML()))
	for want, forms := range map[string][]string{
		"2023-11-14T22:13:20Z": {
			"2023-11-14T22:13:20+00:00", "2023-11-14T22:13:20-00:00", "2023-11-15T00:13:20+02:00", "2023-11-14T17:13:20-0500", "2023-11-15T03:43:20+05:30",
			"2023-11-14 23:13:20+01", "2023-11-14 23:13:20 +01:00", "2023-11-14 22:13:20", "2023-11-14T22:13:20", "2023-11-14t22:13:20z",
			"2023-11-14 22:13:20 UTC", "2023-11-14 22:13:20 +0000 UTC", "2023-11-14T22:13:20.999Z", "2023-11-14T22:13:20,5+00:00",
		},
		"2023-12-01T09:05:00Z": {"2023-12-01 09:05", "2023-12-1 9:05", "2023-12-01T09:05Z", "2023-12-01 10:05 +01:00"},
		"2023-12-01T00:00:00Z": {"2023-12-01"},
	} {
		signed := testkit.Must(testkit.Must(policy.ParseYAML([]byte(strings.ReplaceAll(good, "2023-11-14T22:13:20Z", want)))).Encode())
		for _, form := range forms {
			for _, typed := range []string{form, `"` + form + `"`, "'" + form + "'"} {
				p, err := policy.ParseYAML([]byte(strings.ReplaceAll(good, `"2023-11-14T22:13:20Z"`, typed)))
				if err != nil || string(testkit.Must(p.Encode())) != string(signed) || p.Issued.String() != want {
					t.Errorf("%s is read as %v, %v; want %s", typed, p.Issued, err, want)
				}
			}
		}
	}
}

func TestDurationsAreShort(t *testing.T) {
	t.Parallel()
	for seconds, want := range map[policy.Seconds]string{
		0: "0s", 1: "1s", 90: "1m30s", 600: "10m", 1800: "30m", 3600: "1h", 36000: "10h", 36060: "10h1m", 3601: "1h0m1s", 86400: "24h",
	} {
		if got := seconds.String(); got != want {
			t.Errorf("%d seconds are %s, want %s", seconds, got, want)
		}
	}
}

func FuzzPolicyParseEncodeIsIdentityOrRefused(f *testing.F) {
	good := read(f, goldenJSON)
	f.Add(good)
	f.Add(read(f, "testdata/witnessed.json"))
	f.Add(bytes.Replace(good, []byte(`"serial":2`), []byte(`"serial":2.0`), 1))
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := policy.Parse(data)
		if err != nil {
			return
		}
		again, err := p.Encode()
		if err != nil || !bytes.Equal(data, again) {
			t.Errorf("%q is encoded as %q, %v", data, again, err)
		}
		yaml, err := p.YAML()
		testkit.Check(t, err)
		typed, err := policy.ParseYAML(yaml)
		if err != nil {
			t.Fatalf("its own YAML is refused: %v\n%s", err, yaml)
		}
		if again := testkit.Must(typed.Encode()); !bytes.Equal(data, again) {
			t.Errorf("%q becomes %q through YAML", data, again)
		}
	})
}

func FuzzYAMLNeverPanics(f *testing.F) {
	f.Add(read(f, goldenYAML))
	for _, s := range []string{"", "a: *b", "&a [*a]", "? ?", "- - -", "{a: [", "!!x", "|", "\t", "a: |\n ", "---\n---", "\xff", "'", "\"\\x", "<<: *a"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if p, err := policy.ParseYAML(data); err == nil {
			if err := p.Check(); err != nil {
				t.Errorf("an invalid policy is read: %v", err)
			}
		}
	})
}

func TestMistakesInYAMLAreToldInItsOwnWords(t *testing.T) {
	t.Parallel()
	good := string(read(t, goldenYAML))
	for _, test := range []struct{ old, new, want string }{
		{"threshold: 2", `threshold: "2"`, "threshold is text, must be a whole number, without quotes"},
		{"sources:\n  - hello\n  - lib*", "sources: hello", "sources is text, must be a list"},
		{`"386"`, "386", "is a number, must be text; if it looks like a number, put it in quotes"},
		{"serial: 2", "serial: 2\nsuite: x", `there is no setting "suite" here`},
		{"settle: 1h30m", "settle: soon", `settle: duration "soon" is not in whole seconds`},
		{"serial: 2", "serial: [", "line 1: "},
		{"  - lib*", "  - *", "begins with * for an alias; put the value in quotes"},
		{"serial: 2", "serial: [*]", "line 1: YAML takes a value that begins with *"},
		{"serial: 2", "serial: 2\n3: x", "line 2, column 1: key 3 is not a plain word"},
		{"  - lib*", "  - widget, gadget", `"widget, gadget" contains a space or a character outside printable ASCII; put each value into an entry of its own`},
		{good, "just text", "the whole file is text, must be a group of settings"},
		{good, "# nothing\n", "nothing in it but comments"},
		{"  settle: 1h30m", "  settle:", "reading policy: malformed: YAML Null at line "},
	} {
		bad := strings.Replace(good, test.old, test.new, 1)
		_, err := policy.ParseYAML([]byte(bad))
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.ContainsAny(err.Error(), "\n") || strings.Contains(err.Error(), "Go ") {
			t.Errorf("%s: %v, want %q in one line", test.new, err, test.want)
		}
	}
}

func TestYAMLIsReadHoweverItWasSaved(t *testing.T) {
	t.Parallel()
	good := string(read(t, goldenYAML))
	for name, text := range map[string]string{
		"byte-order mark": "\ufeff" + good,
		"Windows":         "\ufeff" + strings.ReplaceAll(good, "\n", "\r\n"),
		"blank lines":     "\n\n" + good + "\n\n",
	} {
		got, err := policy.ParseYAML([]byte(text))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if diff := cmp.Diff(string(read(t, goldenJSON)), string(testkit.Must(got.Encode()))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestDurationsMayHaveDaysAndWeeks(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"90s": 90 * time.Second, "1d": day, "2w": 14 * day, "1d12h": 36 * time.Hour, "1w1d1m": 8*day + time.Minute, "0s": 0, "0": 0, "-1s": -time.Second, "-1d": -day,
	} {
		if got, err := policy.ParseDuration(text); err != nil || got != want {
			t.Errorf("%s: got %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "soon", "d", "1", "1d1w", "1.5d", "--1s", "1d-1h", "99999999d", "1 d", "15251w", "30501w", "15250w2d", "15250w48h"} {
		if got, err := policy.ParseDuration(text); err == nil {
			t.Errorf("%q is read as %v", text, got)
		}
	}
}

// What YAML leaves out, policy edit would drop from the next policy.
func TestYAMLKeepsWhichFileAnIndexIs(t *testing.T) {
	t.Parallel()
	p := evidencetest.New(t, evidencetest.Options{Index: policy.IndexPacman}).Policy
	p.Suites[0].Indexes[0].PublishedAs, p.Suites[0].Indexes[0].Architecture = "core", "x86_64"
	if got, err := policy.ParseYAML(testkit.Must(p.YAML())); err != nil || string(testkit.Must(got.Encode())) != string(testkit.Must(p.Encode())) {
		t.Errorf("read as %+v, %v", got.Suites, err)
	}
}
