//go:build long

package guides_test

import (
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// stricter makes a policy under which neither the release nor the index could have been decided.
const stricter = `cp apt/dists/stable/InRelease .
cp apt/dists/stable/InRelease.evidence.json index.json
deb=$(find apt/pool -name '*.deb')
reprosign wait $deb --evidence saved
cp saved/*.json release.json
printf '%s\n' '#!/bin/sh' 'sed -i "s/rule: report/rule: all/; s/[\"\x27]\*[\"\x27]/other/" "$1"' >editor
EDITOR='sh editor' reprosign policy edit --key reprosign/private/admin/*.pem --yes
reprosign trust export --dir trust
`

// withTheNewestTrustFile is what publishers and users do afterwards.
const withTheNewestTrustFile = `export REPROSIGN_TRUST=trust/trust.json
deb=$(find apt/pool -name '*.deb')
dashboard=http://127.0.0.1:8080
reprosign verify $deb release.json || echo "release: status $?"
reprosign verify InRelease index.json || echo "index: status $?"

reprosign wait $deb --evidence saved
reprosign verify $deb saved/*.json
reprosign index sign apt/dists/stable/Release
reprosign verify apt/dists/stable/InRelease apt/dists/stable/InRelease.evidence.json

reprosign evidence update release.json index.json --dashboard $dashboard
reprosign verify $deb release.json
reprosign verify InRelease index.json
curl -fsS $dashboard/api/v1/artifacts/$(sha256sum <$deb | cut -c -64)/evidence | cmp - release.json
curl -fsS $dashboard$(curl -fsS $dashboard/indexes | grep -o '/api/v1/indexes/[0-9a-f]*/evidence' | tail -n 1) | cmp - index.json

reprosign trust export --trust reprosign/policy.json --dashboard $dashboard --dir again --url https://pkg.example.org/apt
diff -r trust again
reprosign log verify $dashboard
`

func TestLongTheKeyringIsPublishedAsThePageSaysAndOldEvidenceGetsItsProof(t *testing.T) {
	g := harness.NewGuide(t, "one")
	m := g.Machines["one"]
	m.Run(t, "reprosign init --name log.example.org --user-id 'Example <packages@example.org>' --hsm software --dir reprosign --repository apt --rule report")
	m.Start(t, "reprosign run reprosign")
	m.Env = append(m.Env, "REPROSIGN_CONFIG=/home/reprosign/config.toml")
	_, printed := g.Follow(t, "operate/trust-files.md", func(*harness.Machine, string) {})
	harness.Expect(t, printed, "exported policy 1,", "ok: log.example.org-keyring 1.", "signed, verified")
	harness.Expect(t, m.Run(t, "curl -fsS http://127.0.0.1:8080/"), `href="https://pkg.example.org/apt/install/index.html">Install</a>`)

	harness.Expect(t, m.Run(t, stricter), "exported policy 2,")
	harness.Expect(t, m.Run(t, withTheNewestTrustFile),
		"release: status 6", "index: status 6", "reprosign evidence update release.json --dashboard URL --trust trust/trust.json",
		"updated: release.json\nupdated: index.json\n", "(stable); decided under policy 1; built once, not compared\n", "rule: report; decided under policy 1\n", "insecure policy")
}
