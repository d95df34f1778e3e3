package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest/evidence/evidencetest"
	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestVerifyTellsHowMuchOfAnIndexWasReproduced(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name string, data []byte, err error) {
		t.Helper()
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), data, 0o600)
		}
		testkit.Check(t, err)
	}
	for suffix, o := range map[string]evidencetest.Options{
		"apt":    {Index: policy.IndexApt, Change: func(p *policy.Policy) { p.Suites[0].Certificates[1].Shared = true }},
		"pacman": {Index: policy.IndexPacman, Witnesses: 3},
	} {
		x := evidencetest.New(t, o).NewIndex().Sign(t)
		bundle, err := x.Bundle(t).Encode()
		write(suffix+".json", append(bundle, '\n'), err)
		trust, err := x.World.Envelope.Encode()
		write(suffix+"-trust.json", trust, err)
		write(map[string]string{"apt": "Release", "pacman": "core.db"}[suffix], x.Content, nil)
		detached := x.Signatures[len(x.Signatures)-1].Signature
		if suffix == "apt" {
			message, err := openpgp.EncodeCleartext(x.Content, x.Signatures[0].Signature)
			write("InRelease", message, err)
			write("Release.gpg", openpgp.Armor(detached), nil)
		} else {
			write("core.db.sig", detached, nil)
		}
	}
	const apt = "verified, unwitnessed: index main of suite stable, dated 2027-01-16T08:02:20Z; 412 of 1,893 packages reproduced; rule: report\n"
	for _, c := range []struct {
		args   string
		status int
		want   []string
	}{
		{"InRelease apt.json --trust apt-trust.json", failure.OK, []string{apt, "note: shared certificate: ", "ok: file: InRelease holds the index", "not reproduced, as the rule permits: 1,481"}},
		{"Release apt.json --trust apt-trust.json --signature Release.gpg", failure.OK, []string{apt, "ok: detached signature: Release.gpg"}},
		{"core.db pacman.json --trust pacman-trust.json --signature core.db.sig", failure.OK, []string{
			"verified: index main of suite stable, decided 2027-01-16T08:03:20Z; 412 of 1,893 packages reproduced; rule: report\n", "cosigned by witness-1",
		}},
		{"core.db apt.json --trust apt-trust.json", failure.Unverified, []string{"error: evidence not verified: file: ", "hint: do not use the file"}},
		{"Release apt.json --trust apt-trust.json --signature core.db.sig", failure.Unverified, []string{"error: evidence not verified: detached signature: "}},
		{"Release apt.json --trust pacman-trust.json", failure.Unverified, []string{"error: evidence not verified: policy chain: "}},
		{"absent apt.json --trust apt-trust.json", failure.Failed, []string{"open "}},
	} {
		args := []string{"verify"}
		for arg := range strings.FieldsSeq(c.args) {
			if !strings.HasPrefix(arg, "--") {
				arg = filepath.Join(dir, arg)
			}
			args = append(args, arg)
		}
		var out bytes.Buffer
		status := run(t.Context(), args, nil, &out, &out, nil)
		if status != c.status {
			t.Errorf("%s: exit status %d, want %d", c.args, status, c.status)
		}
		for _, want := range c.want {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%s: no %q in:\n%s", c.args, want, &out)
			}
		}
		if status != failure.OK && strings.Contains(out.String(), "\nverified") {
			t.Errorf("%s: called verified:\n%s", c.args, &out)
		}
	}
	var out bytes.Buffer
	status := run(t.Context(), []string{
		"verify", filepath.Join(dir, "InRelease"), filepath.Join(dir, "apt.json"), "--trust", filepath.Join(dir, "apt-trust.json"), "-o", "json",
	}, nil, &out, &out, nil)
	var doc struct {
		Verified bool
		Index    struct {
			Packages, Reproduced int
			Shared               bool `json:"shared_certificate"`
		}
	}
	if err := json.Unmarshal(out.Bytes(), &doc); err != nil || status != failure.OK || !doc.Verified || doc.Index.Packages != 1893 || doc.Index.Reproduced != 412 || !doc.Index.Shared {
		t.Errorf("exit status %d, %v:\n%s", status, err, &out)
	}
}
