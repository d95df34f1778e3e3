package main

import (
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
)

func TestAnExtensionKeepsFingerprintAndEarlierSignatures(t *testing.T) {
	t.Parallel()
	in := install(t)
	before, out := published(t, in.stable), in.path("stable 2.asc")
	wantText(t, keyRun(t, "extend", in.stable, "--until", inYears(15), "--out", out), "cp '"+out+"' "+in.stable)
	after := published(t, out)
	if after.Fingerprint() != before.Fingerprint() || after.Validity() != "valid until "+inYears(15) {
		t.Errorf("got %s, %s", after.Fingerprint(), after.Validity())
	}
	if content(t, in.stable) != string(before.Armor()) {
		t.Error("the signer's file has changed")
	}
	if err := in.sqv(t, "stable", out); err != nil {
		t.Error(err)
	}
	in.wantRecorded(t, 1)
}

func TestAnExpiredCertificateIsExtendedWithoutAGap(t *testing.T) {
	t.Parallel()
	in := install(t)
	keyRun(t, "extend", in.lapsed, "--until", inYears(2))
	wantMode(t, in.lapsed, 0o644)
	if err := in.sqv(t, "lapsed", in.lapsed); err != nil {
		t.Error(err)
	}
	in.sign(t, "lapsed", time.Now().Add(-30*day)) // a release that was decided while it had expired
	if err := in.sqv(t, "lapsed", in.lapsed); err != nil {
		t.Error(err)
	}
}

func TestAnOldCopyIsExtendedWithWhatTheSignerHasSince(t *testing.T) {
	t.Parallel()
	in := install(t)
	write(t, in.path("copy.asc"), content(t, in.stable))
	keyRun(t, "extend", in.stable, "--until", inYears(3))
	keyRun(t, "extend", in.path("copy.asc"), "--until", inYears(4))
	if err := published(t, in.path("copy.asc")).CheckReplaces(published(t, in.stable)); err != nil {
		t.Error(err)
	}
}

func TestBadInputIsRefusedBeforeTheDeviceSignsOrAFileChanges(t *testing.T) {
	t.Parallel()
	in, other := install(t), install(t)
	damaged, revoked, out := in.path("damaged.asc"), in.path("revoked.asc"), in.path("out")
	raw := published(t, in.stable).Binary()
	raw[len(raw)-1] ^= 1
	write(t, damaged, string(raw))
	keyRun(t, "revoke", in.stable, "--reason", "compromised", "--out", revoked)
	stable, empty := content(t, in.stable), in.path("empty")
	write(t, empty, "")
	for _, c := range []struct {
		want      string
		arguments []string
	}{
		{"is in the past", []string{"extend", in.lapsed, "--until", inYears(0)}},
		{"choose a later date", []string{"extend", in.stable, "--until", time.Now().AddDate(0, 1, 0).Format(time.DateOnly)}},
		{"expected YYYY-MM-DD", []string{"extend", in.stable, "--until", "2y"}},
		{"--until 2200-01-01 is too late", []string{"extend", in.stable, "--until", "2200-01-01"}},
		{"exists already", []string{"extend", in.stable, "--until", inYears(5), "--out", in.lapsed}},
		{"cannot be written", []string{"extend", in.stable, "--until", inYears(5), "--out", in.path("absent/out")}},
		{"use an intact copy", []string{"extend", damaged, "--until", inYears(5), "--out", out}},
		{"is revoked", []string{"extend", revoked, "--until", inYears(5), "--out", out}},
		{"is not in " + in.settings, []string{"extend", other.stable, "--config", in.settings, "--until", inYears(5), "--out", out}},
		{"check its id", []string{"extend", in.stable, "--key", "lapsed", "--until", inYears(5), "--out", out}},
		{"about another key", []string{"merge", in.stable, other.stable}},
		{"does not verify", []string{"merge", in.stable, damaged}},
		{"extend it first", []string{"merge", in.lapsed, in.lapsed, "--out", out}},
		{"is revoked", []string{"merge", revoked, in.stable, "--out", out}},
		{"the administrator's own key", []string{"merge", in.stable, "--admin", in.settings, "--out", out}},
		{"extend it first", []string{"rotate", in.stable, in.lapsed, "--out", out}},
		{"is revoked", []string{"rotate", revoked, in.lapsed, "--out", out}},
		{"the same key", []string{"rotate", in.stable, in.stable, "--out", out}},
		{"is not in " + in.settings, []string{"rotate", in.stable, other.stable, "--out", out}},
		{"--reason must be", []string{"revoke", in.stable, "--out", out}},
		{"exists already", []string{"revoke", in.stable, "--reason", "retired", "--out", revoked}},
		{"already; --list", []string{"revoke", revoked, "--reason", "retired", "--out", out}},
		{"is empty", []string{"revoke", in.stable, "--revocation", empty, "--out", out}},
		{"is empty", []string{"merge", in.stable, empty}},
		{"is empty", []string{"merge", empty, in.stable}},
		{"contains no revocation", []string{"revoke", in.stable, "--revocation", in.stable, "--out", out}},
		{"about another key", []string{"revoke", in.lapsed, "--revocation", revoked, "--out", out}},
	} {
		if _, err := command(t, append([]string{"key"}, c.arguments...)...); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: got %v, want %q", c.arguments, err, c.want)
		}
	}
	if _, err := os.Stat(out); err == nil || content(t, in.stable) != stable {
		t.Error("a file was written")
	}
	in.wantRecorded(t, 1)
}

func TestNothingIsSignedIfItCannotBeRecorded(t *testing.T) {
	t.Parallel()
	in := install(t)
	if err := os.Symlink(in.settings, in.path("state/key-signatures.jsonl")); err != nil {
		t.Fatal(err)
	}
	if _, err := command(t, "key", "extend", in.stable, "--until", inYears(5)); err == nil || signatures(in.device) != in.certified {
		t.Errorf("got %v and %d signatures", err, signatures(in.device)-in.certified)
	}
}

func TestTheReasonOfARevocationDecidesAboutEarlierSignatures(t *testing.T) {
	t.Parallel()
	in := install(t)
	for reason, valid := range map[string]bool{"superseded": true, "retired": true, "compromised": false, "unspecified": false} {
		out := in.path(reason + ".asc")
		printed := keyRun(t, "revoke", in.stable, "--reason", reason, "--out", out)
		wantText(t, printed, "revoked ("+reason, "cp "+out+" "+in.stable)
		wantMode(t, out, 0o600)
		if err := in.sqv(t, "stable", out); (err == nil) != valid || strings.Contains(printed, "stay valid") != valid {
			t.Errorf("%s: sqv says %v, and the command:\n%s", reason, err, printed)
		}
	}
	wantText(t, keyRun(t, "merge", in.path("retired.asc"), in.path("compromised.asc")), "revoked (compromised")
	in.wantRecorded(t, 4)
}

func TestInARotationBothKeysCertifyEachOtherAndSignAnAnnouncement(t *testing.T) {
	t.Parallel()
	in := install(t)
	keyRun(t, "extend", in.lapsed, "--until", inYears(1))
	dir := in.path("rotation")
	wantText(t, keyRun(t, "rotate", in.lapsed, in.stable, "--out", dir), "--add-certificate "+dir+"/new.asc --beside "+dir+"/old.asc")
	in.wantRecorded(t, 5)

	old, next := published(t, in.lapsed), published(t, in.stable)
	home := gpgHome(t)
	gpg(t, home, "--no-autostart", "--import", dir+"/old.asc", dir+"/new.asc")
	for subject, by := range map[string]string{old.Fingerprint(): next.Fingerprint(), next.Fingerprint(): old.Fingerprint()} {
		wantText(t, gpg(t, home, "--no-autostart", "--with-colons", "--check-sigs", subject), "sig:!::22:"+by[24:])
	}
	wantText(t, gpg(t, home, "--no-autostart", "--verify", dir+"/announcement.asc"), "GOODSIG "+old.Fingerprint()[24:], "GOODSIG "+next.Fingerprint()[24:])
	if err := in.sqv(t, "lapsed", dir+"/old.asc"); err != nil {
		t.Error(err)
	}

	text := string(signingkey.Announcement(old.Certificate(), next.Certificate(), time.Now()))
	for _, signed := range []string{text, strings.ReplaceAll(strings.TrimSpace(text), "\n", "\r\n"), content(t, dir+"/announcement.asc")} {
		if err := lookalike.Check(t.Context(), strings.NewReader(signed), int64(len(signed))); err != nil {
			t.Errorf("a client would misread the announcement: %v", err)
		}
	}
}

func TestOnlyValidCertificationsOfAdministratorsCountForTheMajority(t *testing.T) {
	t.Parallel()
	in := install(t)
	home, subject := gpgHome(t), published(t, in.stable).Fingerprint()
	earlier := []string{"--passphrase", "", "--faked-system-time", strconv.FormatInt(time.Now().Add(-day).Unix(), 10) + "!"}
	gpg(t, home, "--import", in.stable)
	for name, algorithm := range map[string]string{"alpha": "ed25519", "beta": "nistp256", "gamma": "ed25519", "outsider": "ed25519"} {
		gpg(t, home, append(earlier, "--quick-generate-key", name, algorithm, "cert", "1y")...)
	}
	admins := in.path("admins.pgp")
	gpg(t, home, "--output", admins, "--export", "alpha", "beta", "gamma")
	merge := func(arguments ...string) string {
		t.Helper()
		gpg(t, home, arguments...)
		gpg(t, home, "--yes", "--output", in.path("attested.pgp"), "--export") // with all other keys
		return keyRun(t, "merge", in.stable, in.path("attested.pgp"), "--admin", admins, "--admin", admins)
	}
	minimal := published(t, in.stable).Certificate().Binary()
	wantText(t, merge(append(earlier, "-u", "outsider", "--quick-sign-key", subject)...), "no majority: 0 of 3")
	wantText(t, merge(append(earlier, "-u", "alpha", "--quick-sign-key", subject)...), "no majority: 1 of 3", "1 more needed")
	wantText(t, merge(append(earlier, "-u", "beta", "--quick-sign-key", subject)...), "\nmajority: 2 of 3")
	wantText(t, merge("--quick-revoke-sig", subject, "alpha"), "no majority: 1 of 3")
	if got := published(t, in.stable).Certificate().Binary(); string(got) != string(minimal) {
		t.Error("the certificate for evidence has changed")
	}
	in.wantRecorded(t, 0)
}

// renewal has gpg make a key a year ago, sign with it, and extend it today. It returns a directory
// with before.asc, signed, signed.sig and renewed.asc, which is a minimal export.
func renewal(t *testing.T, lifetime, newLifetime string) string {
	t.Helper()
	k := oldKey{home: gpgHome(t)}
	in := func(name string) string { return filepath.Join(k.home, name) }
	then := []string{"--passphrase", "", "--faked-system-time", strconv.FormatInt(time.Now().Add(-year).Unix(), 10) + "!"}
	gpg(t, k.home, append(then, "--quick-generate-key", "Old <old@example.org>", "ed25519", "sign", lifetime)...)
	k.find(t)
	write(t, in("signed"), "a package")
	gpg(t, k.home, append(then, "--detach-sign", in("signed"))...)
	gpg(t, k.home, "--armor", "--output", in("before.asc"), "--export")
	gpg(t, k.home, "--quick-set-expire", k.fingerprints[0], newLifetime)
	gpg(t, k.home, "--armor", "--output", in("renewed.asc"), "--export-options", "export-minimal", "--export")
	return k.home
}

func TestAnExtensionByGPGIsMergedSoThatEarlierSignaturesStayValid(t *testing.T) {
	t.Parallel()
	in := &installation{dir: renewal(t, "2y", "5y")}
	if in.sqv(t, "signed", in.path("renewed.asc")) == nil {
		t.Fatal("sqv accepts the earlier signature without a merge")
	}
	err := published(t, in.path("renewed.asc")).CheckReplaces(published(t, in.path("before.asc")))
	if err == nil || !strings.Contains(err.Error(), "key merge "+in.path("renewed.asc")) {
		t.Errorf("replacing without a merge: got %v", err)
	}
	keyRun(t, "merge", in.path("renewed.asc"), in.path("before.asc"), "--out", in.path("swapped.asc"))
	keyRun(t, "merge", in.path("before.asc"), in.path("renewed.asc"))
	if err := in.sqv(t, "signed", in.path("before.asc")); err != nil {
		t.Error(err)
	}
	if _, err := openpgp.ParseCertificate([]byte(content(t, in.path("before.asc")))); err != nil {
		t.Error(err)
	}
	if content(t, in.path("before.asc")) != content(t, in.path("swapped.asc")) {
		t.Error("the order of the files matters")
	}
	wantText(t, keyRun(t, "merge", in.path("before.asc"), in.path("renewed.asc")), "is unchanged")
}

func TestAMergeWarnsOfAGapAndRefusesAShorterValidity(t *testing.T) {
	t.Parallel()
	dir := renewal(t, "30d", "1y")
	wantText(t, keyRun(t, "merge", dir+"/before.asc", dir+"/renewed.asc"), "warning: it was not valid from")
	dir = renewal(t, "5y", "1d")
	if _, err := command(t, "key", "merge", dir+"/before.asc", dir+"/renewed.asc"); err == nil || !strings.Contains(err.Error(), "shortens the validity") {
		t.Errorf("got %v", err)
	}
}

func TestThePrintedCommandsExtendAnExpiredCertificateWithAnOfflinePrimaryKey(t *testing.T) {
	t.Parallel()
	k := oldKey{home: gpgHome(t)}
	in := &installation{dir: k.home}
	then := []string{"--passphrase", "", "--faked-system-time", strconv.FormatInt(time.Now().Add(-year).Unix(), 10) + "!"}
	gpg(t, k.home, append(then, "--quick-generate-key", "Old <old@example.org>", "ed25519", "cert", "60d")...)
	k.find(t)
	gpg(t, k.home, append(then, "--quick-add-key", k.fingerprints[0], "ed25519", "sign", "30d")...)
	write(t, in.path("signed"), "a package")
	gpg(t, k.home, append(then, "--detach-sign", in.path("signed"))...)
	gpg(t, k.home, "--output", in.path("old.pgp"), "--export")

	_, advice := command(t, "key", "extend", in.path("old.pgp"), "--until", inYears(5))
	if advice == nil {
		t.Fatal("got no error")
	}
	script := "cd \"$GNUPGHOME\"\n" + strings.Join(regexp.MustCompile(`(?m)^  gpg .*$`).FindAllString(advice.Error(), -1), "\n")
	if out, err := tool(t, "dash", k.home, "sh", "-ec", script); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	if printed := keyRun(t, "merge", in.path("old.pgp"), in.path("extended.asc")); !strings.Contains(printed, "valid until "+inYears(5)[:4]) || strings.Contains(printed, "warning") {
		t.Errorf("the merge says:\n%s", printed)
	}
	if err := in.sqv(t, "signed", in.path("old.pgp")); err != nil {
		t.Error(err)
	}
	wantText(t, keyRun(t, "merge", in.path("old.pgp"), in.path("extended.asc")), "certificate "+k.fingerprints[0]+" (signing subkey ")
}
