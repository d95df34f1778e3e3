//go:build e2e

package apt

import (
	"bytes"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/client/installcheck"
	"github.com/reprosign/reprosign/internal/format/pgpissuer"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// signedSource serves a repository with the suites first and second. The key of the same name signs each suite.
// It returns the certificates by these names.
func (m *machine) signedSource() map[string]*openpgp.Certificate {
	certificates := map[string]*openpgp.Certificate{}
	created := time.Now().Add(-time.Hour).Truncate(time.Second)
	for _, name := range []string{"first", "second"} {
		key := evidencetest.Ed25519(name)
		c := testkit.Must(openpgp.Certify(openpgp.NewCertificate{UserID: name, Created: created, Lifetime: 1000 * time.Hour}, key))
		certificates[name] = c
		dir := "repo/dists/" + name
		m.publish(dir, "main/binary-amd64/Packages", m.entry(name, name))
		release := testkit.Must(os.ReadFile("www/" + dir + "/Release"))
		signature := testkit.Must(openpgp.SignBytes(c, key, release, openpgp.Options{Created: created}))
		m.write("www/"+dir+"/Release.gpg", string(openpgp.Armor(signature)))
	}
	return certificates
}

// indexOf returns the index of a suite.
func (m *machine) indexOf(suite string) *installcheck.Index {
	indexes := testkit.Must(Manager{}.Open(m.t.Context())).Indexes()
	return indexes[slices.IndexFunc(indexes, func(x *installcheck.Index) bool { return strings.HasSuffix(x.Title, " "+suite) })]
}

// Each case is a file of sources. apt itself shows which keys it accepts for the suite second.
func TestE2EASourceHasTheKeyringsThatAptUses(t *testing.T) {
	const (
		line   = "deb [signed-by=DIR/first.asc] URL first main\n"
		stanza = "Types: deb\nURIs: URL\nSuites: first\nComponents: main\nSigned-By: DIR/first.asc\n"
		next   = "Types: deb\nURIs: URL\nSuites: second\nComponents: main\n"
	)
	for name, c := range map[string]struct{ file, text string }{
		"a line":                    {"a.list", "# comment\n\n" + line + "deb [ arch=amd64 signed-by=DIR/second.gpg ] URL second main\n"},
		"a line with the wrong key": {"a.list", line + "deb [signed-by=DIR/first.asc] URL second main # [signed-by=DIR/second.gpg]\n"},
		"a line with quotes":        {"a.list", "\tdeb [signed-by=\"DIR/both.gpg\"] URL second main\r\n"},
		"a line with escapes":       {"a.list", "deb [signed-by=DIR/first.asc,DIR/s%65cond.gpg] URL second main\n"},
		"a repeated option":         {"a.list", "deb [signed-by=DIR/second.gpg signed-by=DIR/first.asc] URL second main\n"},
		"no option":                 {"a.list", line + "deb URL second main\n"},
		"a fingerprint":             {"a.list", "deb [signed-by=SECOND!] URL second main\n"},
		"the wrong fingerprint":     {"a.list", "deb [signed-by=DIR/both.gpg,FIRST] URL second main\n"},
		"a missing file":            {"a.list", "deb [signed-by=DIR/missing.gpg] URL second main\n"},
		"a stanza":                  {"a.sources", "\n# only a comment\n\n" + stanza + "\n\n#\n\n" + next + "signed-by:\n DIR/first.asc\n# comment\n\tDIR/second.gpg"},
		"a stanza after a disabled": {"a.sources", next + "Enabled: no\nSigned-By: DIR/second.gpg\n\n" + next + "Signed-By: DIR/first.asc\n"},
		"a stanza with CRLF":        {"a.sources", strings.ReplaceAll(stanza+"\n"+next+"Signed-By: DIR/second.gpg\n", "\n", "\r\n")},
		"a line of blanks":          {"a.sources", stanza + " \n" + next + "Signed-By: DIR/second.gpg\n\n" + stanza},
		"an embedded key":           {"a.sources", stanza + "\n" + next + "Signed-By:\nEMBEDDED"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			keys := m.signedSource()
			first, second := keys["first"], keys["second"]
			m.write("first.asc", string(first.Armor()))
			m.write("second.gpg", string(second.Binary()))
			m.write("both.gpg", string(slices.Concat(first.Binary(), second.Binary())))
			m.write("etc/apt/trusted.gpg.d/second.gpg", string(second.Binary()))
			embedded := " " + strings.ReplaceAll(strings.Replace(string(bytes.TrimSpace(second.Armor())), "\n\n", "\n.\n", 1), "\n", "\n ") + "\n"
			placeholders := strings.NewReplacer("URL", m.url+"/repo", "FIRST", first.Fingerprint(), "SECOND", strings.ToLower(second.Fingerprint()), "EMBEDDED", embedded, "DIR", m.dir)
			m.write("etc/apt/sources.list.d/"+c.file, placeholders.Replace(c.text))

			out, _ := exec.CommandContext(t.Context(), "apt-get", "update").CombinedOutput()
			x := m.indexOf("second")
			keyrings, complete := x.Keyrings()
			if !complete {
				t.Error("the keyrings are incomplete")
			}
			hasKey := func(k installcheck.Keyring) bool {
				return slices.Contains(slices.Concat(k.Certificates...), pgpissuer.KeyIDOf(second.Fingerprint()))
			}
			aptAccepts := x.Signature != ""
			if slices.ContainsFunc(keyrings, hasKey) != aptAccepts {
				t.Errorf("apt accepts the key: %t, but the keyrings are %v\n%s", aptAccepts, keyrings, out)
			}
		})
	}
}

func TestE2ETheFileOfAptKeyHasAKeyringForEachCertificate(t *testing.T) {
	m := newMachine(t)
	keys := m.signedSource()
	m.write("etc/apt/trusted.gpg.d/trusted.gpg", string(slices.Concat(keys["first"].Binary(), keys["second"].Binary())))
	m.write("etc/apt/sources.list", "deb "+m.url+"/repo first main\n")
	keyrings, _ := m.indexOf("first").Keyrings()
	var sizes []int
	for _, k := range keyrings {
		sizes = append(sizes, len(k.Certificates))
	}
	if !slices.Equal(sizes, []int{1, 1}) {
		t.Errorf("the keyrings are %v", keyrings)
	}
}

func TestE2EAnUnreadableKeyringMayHaveAnyKey(t *testing.T) {
	m := newMachine(t)
	m.write("odd.gpg", "something that only gpg reads")
	m.write("etc/apt/sources.list", "deb [signed-by="+m.dir+"/odd.gpg] "+m.url+"/repo first main\n")
	_, complete := m.indexOf("first").Keyrings()
	if complete {
		t.Error("the keyrings count as complete")
	}
}
