//go:build e2e

package main

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest/openpgp"
	"github.com/reprosign/reprosign/internal/test/signertest"
	"github.com/reprosign/reprosign/internal/test/testkit"
)

// repositories writes an index for apt and one for pacman.
const repositories = `mkdir a-1-1 && printf '%%NAME%%\na\n\n%%VERSION%%\n1-1\n' >a-1-1/desc && tar -czf main.db a-1-1
touch Packages && printf 'Date: Sat, 01 Jan 2000 00:00:00 UTC\nSHA256:\n %s 0 Packages\n' $(sha256sum <Packages | cut -c -64) >Release`

// The scripts update from a repository whose index is in the working directory, as a new client
// that has the certificate $1, whose fingerprint is $2.
const (
	aptClient = `client=$(mktemp -d -p "$PWD") && mkdir $client/partial $client/none && cp "$1" $client/key.asc
echo "deb [signed-by=$client/key.asc] file:$PWD ./" >$client/sources.list
apt-get -o Dir::Etc::sourcelist=$client/sources.list -o Dir::Etc::sourceparts=$client/none -o Dir::State::lists=$client \
	-o Dir::Cache=$client -o APT::Sandbox::User=$(id -un) -o APT::Update::Error-Mode=any update`
	pacmanClient = `client=$(mktemp -d -p /tmp) # short enough for the name of a socket
trap 'rm -r $client' EXIT
mkdir -m 700 $client/gpg $client/sync && touch $client/gpg/pubring.gpg
printf 'disable-dirmngr\nno-autostart\ntrusted-key %s\n' $2 >$client/gpg/gpg.conf
gpg --homedir $client/gpg --batch --import "$1"
gpg --homedir $client/gpg --batch --check-trustdb
printf '[options]\nDBPath = %s\nGPGDir = %s/gpg\nLogFile = /dev/null\n[main]\nSigLevel = Required\n' $client $client >$client/pacman.conf
cp main.db main.db.sig $client/sync
pacman --config $client/pacman.conf -Sl main`
)

// aptUsesSqv reports whether this is apt 3.
func aptUsesSqv() bool {
	_, err := os.Stat("/usr/lib/apt/methods/sqv")
	return err == nil
}

func TestE2EAptAndPacmanAcceptEarlierSignaturesAfterAnExtensionAndNoneAfterARevocation(t *testing.T) {
	in := signertest.Install(t)
	c := signertest.Certificate(in.Lapsed).Certificate()
	shell := func(script string, arguments ...string) error {
		cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-ec", script, "sh"}, arguments...)...)
		cmd.Dir, cmd.Env = in.Dir, append(os.Environ(), "LC_ALL=C")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}
		return nil
	}
	testkit.Check(t, shell(repositories))
	k := in.Key(t, "lapsed")
	sign := func(name string) []byte {
		signature, err := openpgp.SignBytes(c, k, []byte(signertest.Content(in.Path(name))), openpgp.Options{Created: c.KeyCreated().Add(time.Hour)})
		testkit.Check(t, err)
		return signature
	}
	signertest.Write(t, in.Path("Release.gpg"), string(openpgp.Armor(sign("Release"))))
	signertest.Write(t, in.Path("main.db.sig"), string(sign("main.db")))
	want := func(when, certificate string, byGPG, bySqv bool) {
		t.Helper()
		for name, client := range map[string]string{"apt": aptClient, "pacman": pacmanClient} {
			accepted := byGPG
			if name == "apt" && aptUsesSqv() {
				accepted = bySqv
			}
			if err := shell(client, certificate, c.Fingerprint()); (err == nil) != accepted {
				t.Errorf("%s, %s: got error %v", name, when, err)
			}
		}
	}
	want("expired", in.Lapsed, false, true)
	for years := range 12 {
		keyRun(t, "extend", in.Lapsed, "--until", inYears(1+years))
	}
	want("extended", in.Lapsed, true, true)
	keyRun(t, "extend", in.Lapsed, "--until", "never")
	want("extended without an end", in.Lapsed, true, true)
	keyRun(t, "revoke", in.Lapsed, "--reason", "superseded", "--out", in.Path("revoked.asc"))
	want("superseded", in.Path("revoked.asc"), false, true)
	keyRun(t, "revoke", in.Lapsed, "--reason", "compromised", "--out", in.Path("stolen.asc"))
	want("compromised", in.Path("stolen.asc"), false, false)
}
