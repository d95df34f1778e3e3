package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/format/lookalike"
	"github.com/reprosign/reprosign/internal/keys/signingkey"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAnExtensionKeepsFingerprintAndEarlierSignatures(t *testing.T) {
	t.Parallel()
	in := signertest.Install(t)
	before, out := signertest.Certificate(in.Stable), in.Path("stable 2.asc")
	signertest.WantText(t, keyRun(t, "extend", in.Stable, "--until", inYears(15), "--out", out), "cp '"+out+"' "+in.Stable)
	after := signertest.Certificate(out)
	if after.Fingerprint() != before.Fingerprint() || after.Validity() != "valid until "+inYears(15) {
		t.Errorf("got %s, %s", after.Fingerprint(), after.Validity())
	}
	if signertest.Content(in.Stable) != string(before.Armor()) {
		t.Error("the signer's file has changed")
	}
	if err := in.Sqv(t, "stable", out); err != nil {
		t.Error(err)
	}
	in.WantRecorded(t, 1)
}

func TestAnExpiredCertificateIsExtendedWithoutAGap(t *testing.T) {
	t.Parallel()
	in := signertest.Install(t)
	keyRun(t, "extend", in.Lapsed, "--until", inYears(2))
	wantMode(t, in.Lapsed, 0o644)
	if err := in.Sqv(t, "lapsed", in.Lapsed); err != nil {
		t.Error(err)
	}
	in.Sign(t, "lapsed", time.Now().Add(-30*day)) // a release that was decided while it had expired
	if err := in.Sqv(t, "lapsed", in.Lapsed); err != nil {
		t.Error(err)
	}
}

func TestAnExtensionCanRemoveTheExpiry(t *testing.T) {
	t.Parallel()
	in := signertest.Install(t)
	keyRun(t, "extend", in.Lapsed, "--until", "never")
	signertest.WantText(t, keyRun(t, "extend", in.Lapsed, "--until", "never"), "nothing to do")
	if got := signertest.Certificate(in.Lapsed).Validity(); got != "valid without end" {
		t.Errorf("the certificate is %s", got)
	}
	in.WantRecorded(t, 1)
	in.Sign(t, "lapsed", time.Now().Add(-30*day)) // It had expired by then.
	if err := in.Sqv(t, "lapsed", in.Lapsed); err != nil {
		t.Error(err)
	}
}

func TestAnOldCopyIsExtendedWithWhatTheSignerHasSince(t *testing.T) {
	t.Parallel()
	in := signertest.Install(t)
	signertest.Write(t, in.Path("copy.asc"), signertest.Content(in.Stable))
	keyRun(t, "extend", in.Stable, "--until", inYears(3))
	keyRun(t, "extend", in.Path("copy.asc"), "--until", inYears(4))
	if err := signertest.Certificate(in.Path("copy.asc")).CheckReplaces(signertest.Certificate(in.Stable)); err != nil {
		t.Error(err)
	}
}

func TestBadInputIsRefusedBeforeTheDeviceSignsOrAFileChanges(t *testing.T) {
	t.Parallel()
	in, other := signertest.Install(t), signertest.Install(t)
	damaged, revoked, out := in.Path("damaged.asc"), in.Path("revoked.asc"), in.Path("out")
	raw := signertest.Certificate(in.Stable).Binary()
	raw[len(raw)-1] ^= 1
	signertest.Write(t, damaged, string(raw))
	keyRun(t, "revoke", in.Stable, "--reason", "compromised", "--out", revoked)
	stable, empty := signertest.Content(in.Stable), in.Path("empty")
	signertest.Write(t, empty, "")
	for _, c := range []struct {
		want      string
		arguments []string
	}{
		{"is in the past", []string{"extend", in.Lapsed, "--until", inYears(0)}},
		{"choose a later date", []string{"extend", in.Stable, "--until", time.Now().AddDate(0, 1, 0).Format(time.DateOnly)}},
		{"expected YYYY-MM-DD", []string{"extend", in.Stable, "--until", "2y"}},
		{"--until 2200-01-01 is too late", []string{"extend", in.Stable, "--until", "2200-01-01"}},
		{"exists already", []string{"extend", in.Stable, "--until", inYears(5), "--out", in.Lapsed}},
		{"cannot be written", []string{"extend", in.Stable, "--until", inYears(5), "--out", in.Path("absent/out")}},
		{"use an intact copy", []string{"extend", damaged, "--until", inYears(5), "--out", out}},
		{"is revoked", []string{"extend", revoked, "--until", inYears(5), "--out", out}},
		{"is not in " + in.Settings, []string{"extend", other.Stable, "--config", in.Settings, "--until", inYears(5), "--out", out}},
		{"check its id", []string{"extend", in.Stable, "--key", "lapsed", "--until", inYears(5), "--out", out}},
		{"about another key", []string{"merge", in.Stable, other.Stable}},
		{"does not verify", []string{"merge", in.Stable, damaged}},
		{"extend it first", []string{"merge", in.Lapsed, in.Lapsed, "--out", out}},
		{"is revoked", []string{"merge", revoked, in.Stable, "--out", out}},
		{"the administrator's own key", []string{"merge", in.Stable, "--admin", in.Settings, "--out", out}},
		{"extend it first", []string{"rotate", in.Stable, in.Lapsed, "--out", out}},
		{"is revoked", []string{"rotate", revoked, in.Lapsed, "--out", out}},
		{"the same key", []string{"rotate", in.Stable, in.Stable, "--out", out}},
		{"is not in " + in.Settings, []string{"rotate", in.Stable, other.Stable, "--out", out}},
		{"--reason must be", []string{"revoke", in.Stable, "--out", out}},
		{"exists already", []string{"revoke", in.Stable, "--reason", "retired", "--out", revoked}},
		{"already; --list", []string{"revoke", revoked, "--reason", "retired", "--out", out}},
		{"is empty", []string{"revoke", in.Stable, "--revocation", empty, "--out", out}},
		{"is empty", []string{"merge", in.Stable, empty}},
		{"is empty", []string{"merge", empty, in.Stable}},
		{"contains no revocation", []string{"revoke", in.Stable, "--revocation", in.Stable, "--out", out}},
		{"about another key", []string{"revoke", in.Lapsed, "--revocation", revoked, "--out", out}},
	} {
		if _, err := command(t, append([]string{"key"}, c.arguments...)...); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: got %v, want %q", c.arguments, err, c.want)
		}
	}
	if _, err := os.Stat(out); err == nil || signertest.Content(in.Stable) != stable {
		t.Error("a file was written")
	}
	in.WantRecorded(t, 1)
}

func TestNothingIsSignedIfItCannotBeRecorded(t *testing.T) {
	t.Parallel()
	in := signertest.Install(t)
	testkit.Check(t, os.Symlink(in.Settings, in.Path("state/key-signatures.jsonl")))
	if _, err := command(t, "key", "extend", in.Stable, "--until", inYears(5)); err == nil || signertest.Signatures(in.Device) != in.Certified {
		t.Errorf("got %v and %d signatures", err, signertest.Signatures(in.Device)-in.Certified)
	}
}

func TestTheReasonOfARevocationDecidesAboutEarlierSignatures(t *testing.T) {
	t.Parallel()
	in := signertest.Install(t)
	for reason, valid := range map[string]bool{"superseded": true, "retired": true, "compromised": false, "unspecified": false} {
		out := in.Path(reason + ".asc")
		printed := keyRun(t, "revoke", in.Stable, "--reason", reason, "--out", out)
		signertest.WantText(t, printed, "revoked ("+reason, "cp "+out+" "+in.Stable)
		wantMode(t, out, 0o600)
		if err := in.Sqv(t, "stable", out); (err == nil) != valid || strings.Contains(printed, "stay valid") != valid {
			t.Errorf("%s: sqv says %v, and the command:\n%s", reason, err, printed)
		}
	}
	signertest.WantText(t, keyRun(t, "merge", in.Path("retired.asc"), in.Path("compromised.asc")), "revoked (compromised")
	in.WantRecorded(t, 4)
}

func TestInARotationBothKeysCertifyEachOtherAndSignAnAnnouncement(t *testing.T) {
	t.Parallel()
	in := signertest.Install(t)
	keyRun(t, "extend", in.Lapsed, "--until", inYears(1))
	dir := in.Path("rotation")
	signertest.WantText(t, keyRun(t, "rotate", in.Lapsed, in.Stable, "--out", dir), "--add-certificate "+dir+"/new.asc --beside "+dir+"/old.asc")
	in.WantRecorded(t, 5)

	old, next := signertest.Certificate(in.Lapsed), signertest.Certificate(in.Stable)
	home := signertest.GPGHome(t)
	signertest.GPG(t, home, "--no-autostart", "--import", dir+"/old.asc", dir+"/new.asc")
	for subject, by := range map[string]string{old.Fingerprint(): next.Fingerprint(), next.Fingerprint(): old.Fingerprint()} {
		signertest.WantText(t, signertest.GPG(t, home, "--no-autostart", "--with-colons", "--check-sigs", subject), "sig:!::22:"+by[24:])
	}
	signertest.WantText(t, signertest.GPG(t, home, "--no-autostart", "--verify", dir+"/announcement.asc"), "GOODSIG "+old.Fingerprint()[24:], "GOODSIG "+next.Fingerprint()[24:])
	if err := in.Sqv(t, "lapsed", dir+"/old.asc"); err != nil {
		t.Error(err)
	}

	text := string(signingkey.Announcement(old.Certificate(), next.Certificate(), time.Now()))
	for _, signed := range []string{text, strings.ReplaceAll(strings.TrimSpace(text), "\n", "\r\n"), signertest.Content(dir + "/announcement.asc")} {
		if err := lookalike.Check(t.Context(), strings.NewReader(signed), int64(len(signed))); err != nil {
			t.Errorf("a client would misread the announcement: %v", err)
		}
	}
}

func TestThePrintedStepsOfARotationKeepALaterAttestation(t *testing.T) {
	t.Parallel()
	in := signertest.Install(t)
	keyRun(t, "extend", in.Lapsed, "--until", inYears(1))
	steps := keyRun(t, "rotate", in.Lapsed, in.Stable, "--out", in.Path("rotation"))

	home := signertest.GPGHome(t)
	next := signertest.Certificate(in.Stable).Fingerprint()
	signertest.GPG(t, home, "--import", in.Stable)
	signertest.GPG(t, home, "--passphrase", "", "--quick-generate-key", "alpha", "ed25519", "cert", "1y")
	signertest.GPG(t, home, "--output", in.Path("admins.pgp"), "--export", "alpha")
	signertest.GPG(t, home, "-u", "alpha", "--quick-sign-key", next)
	signertest.GPG(t, home, "--output", in.Path("attested.pgp"), "--export", next)
	keyRun(t, "merge", in.Stable, in.Path("attested.pgp"))

	for _, step := range regexp.MustCompile(`(?m)^  reprosign-signer key (.*)$`).FindAllStringSubmatch(steps, -1) {
		keyRun(t, strings.Fields(step[1])...)
	}
	signertest.WantText(t, keyRun(t, "merge", in.Stable, "--admin", in.Path("admins.pgp")), "majority: 1 of 1")
	signertest.WantText(t, keyRun(t, "merge", in.Stable, in.Path("rotation/new.asc")), "is unchanged")
	signertest.WantText(t, keyRun(t, "merge", in.Lapsed, in.Path("rotation/old.asc")), "is unchanged")
}

func TestOnlyValidCertificationsOfAdministratorsCountForTheMajority(t *testing.T) {
	t.Parallel()
	in := signertest.Install(t)
	home, subject := signertest.GPGHome(t), signertest.Certificate(in.Stable).Fingerprint()
	earlier := []string{"--passphrase", "", "--faked-system-time", strconv.FormatInt(time.Now().Add(-day).Unix(), 10) + "!"}
	signertest.GPG(t, home, "--import", in.Stable)
	for name, algorithm := range map[string]string{"alpha": "ed25519", "beta": "nistp256", "gamma": "ed25519", "outsider": "ed25519"} {
		signertest.GPG(t, home, append(earlier, "--quick-generate-key", name, algorithm, "cert", "1y")...)
	}
	admins := in.Path("admins.pgp")
	signertest.GPG(t, home, "--output", admins, "--export", "alpha", "beta", "gamma")
	merge := func(arguments ...string) string {
		t.Helper()
		signertest.GPG(t, home, arguments...)
		signertest.GPG(t, home, "--yes", "--output", in.Path("attested.pgp"), "--export") // with all other keys
		return keyRun(t, "merge", in.Stable, in.Path("attested.pgp"), "--admin", admins, "--admin", admins)
	}
	minimal := signertest.Certificate(in.Stable).Certificate().Binary()
	signertest.WantText(t, merge(append(earlier, "-u", "outsider", "--quick-sign-key", subject)...), "no majority: 0 of 3")
	signertest.WantText(t, merge(append(earlier, "-u", "alpha", "--quick-sign-key", subject)...), "no majority: 1 of 3", "1 more needed")
	signertest.WantText(t, merge(append(earlier, "-u", "beta", "--quick-sign-key", subject)...), "\nmajority: 2 of 3")
	signertest.WantText(t, merge("--quick-revoke-sig", subject, "alpha"), "no majority: 1 of 3")
	if got := signertest.Certificate(in.Stable).Certificate().Binary(); string(got) != string(minimal) {
		t.Error("the certificate for evidence has changed")
	}
	in.WantRecorded(t, 0)
}

// renewal has gpg make a key a year ago, sign with it, and extend it today. It returns a directory
// with before.asc, signed, signed.sig and renewed.asc, which is a minimal export.
func renewal(t *testing.T, lifetime, newLifetime string) string {
	t.Helper()
	k := signertest.OldKey{Home: signertest.GPGHome(t)}
	in := func(name string) string { return filepath.Join(k.Home, name) }
	then := []string{"--passphrase", "", "--faked-system-time", strconv.FormatInt(time.Now().Add(-year).Unix(), 10) + "!"}
	signertest.GPG(t, k.Home, append(then, "--quick-generate-key", "Old <old@example.org>", "ed25519", "sign", lifetime)...)
	k.ReloadFingerprints(t)
	signertest.Write(t, in("signed"), "a package")
	signertest.GPG(t, k.Home, append(then, "--detach-sign", in("signed"))...)
	signertest.GPG(t, k.Home, "--armor", "--output", in("before.asc"), "--export")
	signertest.GPG(t, k.Home, "--quick-set-expire", k.Fingerprints[0], newLifetime)
	signertest.GPG(t, k.Home, "--armor", "--output", in("renewed.asc"), "--export-options", "export-minimal", "--export")
	return k.Home
}

func TestAnExtensionByGPGIsMergedSoThatEarlierSignaturesStayValid(t *testing.T) {
	t.Parallel()
	in := &signertest.Installation{Dir: renewal(t, "2y", "5y")}
	if in.Sqv(t, "signed", in.Path("renewed.asc")) == nil {
		t.Fatal("sqv accepts the earlier signature without a merge")
	}
	err := signertest.Certificate(in.Path("renewed.asc")).CheckReplaces(signertest.Certificate(in.Path("before.asc")))
	if err == nil || !strings.Contains(err.Error(), "key merge "+in.Path("renewed.asc")) {
		t.Errorf("replacing without a merge: got %v", err)
	}
	keyRun(t, "merge", in.Path("renewed.asc"), in.Path("before.asc"), "--out", in.Path("swapped.asc"))
	keyRun(t, "merge", in.Path("before.asc"), in.Path("renewed.asc"))
	if err := in.Sqv(t, "signed", in.Path("before.asc")); err != nil {
		t.Error(err)
	}
	if _, err := openpgp.ParseCertificate([]byte(signertest.Content(in.Path("before.asc")))); err != nil {
		t.Error(err)
	}
	if signertest.Content(in.Path("before.asc")) != signertest.Content(in.Path("swapped.asc")) {
		t.Error("the order of the files matters")
	}
	signertest.WantText(t, keyRun(t, "merge", in.Path("before.asc"), in.Path("renewed.asc")), "is unchanged")
}

func TestAMergeWarnsOfAGapAndRefusesAShorterValidity(t *testing.T) {
	t.Parallel()
	dir := renewal(t, "30d", "1y")
	signertest.WantText(t, keyRun(t, "merge", dir+"/before.asc", dir+"/renewed.asc"), "warning: it was not valid from")
	dir = renewal(t, "5y", "1d")
	if _, err := command(t, "key", "merge", dir+"/before.asc", dir+"/renewed.asc"); err == nil || !strings.Contains(err.Error(), "shortens the validity") {
		t.Errorf("got %v", err)
	}
}

func TestThePrintedCommandsExtendAnExpiredCertificateWithAnOfflinePrimaryKey(t *testing.T) {
	t.Parallel()
	k := signertest.OldKey{Home: signertest.GPGHome(t)}
	in := &signertest.Installation{Dir: k.Home}
	then := []string{"--passphrase", "", "--faked-system-time", strconv.FormatInt(time.Now().Add(-year).Unix(), 10) + "!"}
	signertest.GPG(t, k.Home, append(then, "--quick-generate-key", "Old <old@example.org>", "ed25519", "cert", "60d")...)
	k.ReloadFingerprints(t)
	signertest.GPG(t, k.Home, append(then, "--quick-add-key", k.Fingerprints[0], "ed25519", "sign", "30d")...)
	signertest.Write(t, in.Path("signed"), "a package")
	signertest.GPG(t, k.Home, append(then, "--detach-sign", in.Path("signed"))...)
	signertest.GPG(t, k.Home, "--output", in.Path("old.pgp"), "--export")

	_, advice := command(t, "key", "extend", in.Path("old.pgp"), "--until", inYears(5))
	if advice == nil {
		t.Fatal("got no error")
	}
	script := "cd \"$GNUPGHOME\"\n" + strings.Join(regexp.MustCompile(`(?m)^  gpg .*$`).FindAllString(advice.Error(), -1), "\n")
	if out, err := signertest.Tool(t, "dash", k.Home, "sh", "-ec", script); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	if printed := keyRun(t, "merge", in.Path("old.pgp"), in.Path("extended.asc")); !strings.Contains(printed, "valid until "+inYears(5)[:4]) || strings.Contains(printed, "warning") {
		t.Errorf("the merge says:\n%s", printed)
	}
	if err := in.Sqv(t, "signed", in.Path("old.pgp")); err != nil {
		t.Error(err)
	}
	signertest.WantText(t, keyRun(t, "merge", in.Path("old.pgp"), in.Path("extended.asc")), "certificate "+k.Fingerprints[0]+" (signing subkey ")
}

func TestTheAdviceForAnOfflinePrimaryKeyShortensNoValidity(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		primary, subkey string
		want            string // a regular expression
	}{
		{"60d", "never", `run:\n  gpg --quick-set-expire \w+ [-\d]+\n  gpg --armor`},
		{"never", "60d", `run:\n  gpg --quick-set-expire \w+ [-\d]+ \w+\n  gpg --armor`},
		{"60d", "10y", `run:\n  gpg --quick-set-expire \w+ [-\d]+\n  gpg --armor`},
	} {
		k := signertest.OldKey{Home: signertest.GPGHome(t)}
		file := filepath.Join(k.Home, "old.pgp")
		signertest.GPG(t, k.Home, "--passphrase", "", "--quick-generate-key", "Old <old@example.org>", "ed25519", "cert", c.primary)
		k.ReloadFingerprints(t)
		signertest.GPG(t, k.Home, "--passphrase", "", "--quick-add-key", k.Fingerprints[0], "ed25519", "sign", c.subkey)
		signertest.GPG(t, k.Home, "--output", file, "--export")
		_, advice := command(t, "key", "extend", file, "--until", inYears(5))
		if !regexp.MustCompile(c.want).MatchString(fmt.Sprint(advice)) {
			t.Errorf("primary key %s, subkey %s: got %v", c.primary, c.subkey, advice)
		}
	}
}

// keyRun runs a command below "key", which must succeed, and returns all that it printed.
func keyRun(t *testing.T, arguments ...string) string {
	t.Helper()
	var out bytes.Buffer
	cmd := newCommand(nil)
	cmd.SetArgs(append([]string{"key"}, arguments...))
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatalf("key %v: %v\n%s", arguments, err, &out)
	}
	return out.String()
}

func wantMode(t *testing.T, file string, want fs.FileMode) {
	t.Helper()
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != want {
		t.Errorf("%s: got %v, %v; want mode %v", file, info, err, want)
	}
}

// inYears returns a date for --until.
func inYears(n int) string { return time.Now().UTC().AddDate(n, 0, 0).Format(time.DateOnly) }
