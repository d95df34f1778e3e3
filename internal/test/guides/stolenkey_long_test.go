//go:build long

package guides_test

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// beforeTheTheft makes what the page takes for granted. The editor puts in each new key that it finds.
const beforeTheTheft = `cp ` + firstAdmin + ` alice.pem
reprosign submit reprosign/sample/reprosign-sample_1.0.dsc --suite stable --wait --out dist
reprosign publish ./apt dist/*.deb
for name in maintainer maintainer-new; do ssh-keygen -q -t ed25519 -N '' -f $name; done
reprosign keygen --role approver --name approver-1 --out approver-1.pem >approver-1.pub
reprosign suite add releases --git --tag-key hello=maintainer.pub --key alice.pem
reprosign approvals enable --suite releases --tags --tag-key-for hello --approver approver-1.pub --approver example --threshold 1 --key alice.pem
reprosign secure-boot enable --suite stable --key alice.pem
git config --global user.name Maintainer
git config --global user.email maintainer@example.org
git config --global gpg.format ssh
git init -q hello
cat >editor <<'END'
#!/bin/sh
for name in publisher coordinator signer; do
	if [ -e $name.pub ]; then sed -i "s|key: .\?$name+.*|key: $(cat $name.pub)|" "$1"; rm $name.pub; fi
done
END
chmod +x editor`

// tagAndRelease releases version $1 of hello, from a tag that the key $2 signs or that approver-1 approves.
const tagAndRelease = `release() (
	cd hello
	echo $1 >VERSION
	git add VERSION
	git commit -q -m $1
	if [ $2 = approver-1 ]; then
		reprosign approve --tag v$1 --commit HEAD --suite releases --reason release --key ../approver-1.pem --out ../tag.json
		reprosign sign ../tag.json
	else
		git tag -u ~/$2 -m $1 v$1
	fi
	cd
	reprosign submit hello@v$1 --suite releases --wait --timeout 2m --out hello-$1
)
`

func TestLongAStolenKeyOfEachRoleIsStoppedAsThePageSays(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "gamma")
	g.Others = []string{"solo"} // an installation with one rebuilder, which has a test of its own
	one := g.Machines["one"]
	one.Run(t, "reprosign init --snapshots none --name log.example.org --user-id Example --hsm software --repository apt --rule report --address 192.0.2.1 --dir ./reprosign")
	one.Start(t, "reprosign run ./reprosign")
	addGamma(t, g, "")
	one.Env = []string{"REPROSIGN_CONFIG=/home/reprosign/config.toml", "VISUAL=/home/editor"}
	one.Mounts = withoutArchives
	one.Run(t, beforeTheTheft)

	_, printed := g.Follow(t, "operate/stolen-key.md", func(_ *harness.Machine, text string) {
		switch {
		case strings.Contains(text, "--stolen rebuilder:gamma"):
			g.Machines["gamma"].Interrupt(t)
		case strings.Contains(text, "--stolen approver:approver-1"):
			one.Run(t, tagAndRelease+`release 1.0 approver-1
release 1.1 maintainer
reprosign index exempt editor --until $(date -d '+2 days' +%F) --reason test --key gamma/private/admin/gamma.pem`)
		}
	})
	harness.Expect(t, printed, "stopped: reprosign-sample 1.0 amd64 (stable), which was signed", "signed 0 files")
	one.Run(t, tagAndRelease+`release 2.0 maintainer-new
reprosign trust export --dir trust --force >/dev/null
reprosign verify --dir hello-2.0 --trust trust/trust.json
reprosign log verify http://127.0.0.1:8080`)
	harness.Expect(t, one.Run(t, "! reprosign verify --dir dist --trust trust/trust.json"), "stolen")

	const tag, first, second, index = "approved tag v1.0 of hello", "hello 1.0", "hello 1.1", "index apt"
	for key, want := range map[string][]string{
		"rebuilder:gamma":         nil, // it is withdrawn
		"approver:approver-1":     {tag, first},
		"admin:gamma":             {"exempt file"},
		"maintainer.pub":          {first, second},
		"publisher:publisher":     {first, second, index, index},
		"revoked.asc":             {first, second},
		"coordinator:coordinator": {first, second},
		"signer:signer":           {tag, first, second, index, index},
		"log:log.example.org":     {tag, first, second, index, index, "hello 2.0"},
	} {
		listed := one.Run(t, "reprosign list --rests-on "+key+" 2>/dev/null")
		harness.Expect(t, listed, want...)
		if strings.Count(listed, "\n") != len(want) {
			t.Errorf("%s: expected only %q:\n%s", key, want, listed)
		}
	}

	const withdraw = "reprosign withdraw --reason test --as admin --key alice.pem "
	for script, want := range map[string]string{
		withdraw + "hello-1.1/hello-1.1.tar.gz.asc":            "stopped: " + second,
		withdraw + "$(ls hello-1.0/*.evidence.json | head -1)": "stopped: " + first,
		"git -C hello cat-file tag v1.0 | " + withdraw + "-":   "stopped: " + tag,
		"reprosign status hello=v1.0":                          tag,
		"! " + withdraw + "apt/dists/stable/InRelease":         "an index cannot be withdrawn",
		"! " + withdraw + "trust/trust.json":                   "knows no such release, index or approval",
	} {
		harness.Expect(t, one.Run(t, script), want)
	}
}
