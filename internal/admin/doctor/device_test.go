package doctor

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/reprosign/reprosign/attest"
)

func TestTheSignersFilesTellAboutItsDevice(t *testing.T) {
	t.Parallel()
	const (
		netHSM   = "nethsm = {url = 'https://hsm.invalid', passphrase = 'credential:passphrase'}"
		software = "nethsm = {url = 'http://hsm.invalid'}"
		token    = "pkcs11 = {uri = 'pkcs11:token=a', pin = 'DIR/pin'}"
		agent    = "gpg_agent = {socket = 'DIR/socket'}"
		admin    = "private/hsm/namespace-admin"
		sealed   = "private/hsm/secrets.sealed"
		intact   = "_NETHSM_BACKUP_\x00\x00\x00\x01a\x00\x00\x01b\x00\x00\x01c\x00\x00\x01d"
	)
	backup := func(ago time.Duration) string {
		return "state/hsm-backup/000001-" + time.Now().Add(-ago).UTC().Format("20060102T150405Z") + ".bkp"
	}
	earlier := strings.TrimSuffix(backup(0), ".bkp")
	later := strings.Replace(earlier, "000001", "000002", 1)
	description := func(entries int) string {
		return fmt.Sprintf(`{"schema":"reprosign/hsm-backup/v1","sha256":"%v","entries":%d}`, attest.SHA256([]byte(intact)), entries)
	}
	type files = map[string]string
	for name, test := range map[string]struct {
		device           string
		files            files
		expected, absent string
	}{
		"no backup":                {netHSM, nil, "warning: the HSM has no backup", "count"},
		"no backup, software":      {software, files{admin: ""}, "note: the HSM has no backup", "passphrases"},
		"new backup":               {netHSM, files{backup(oldBackup - time.Hour): intact}, "ok: the last backup of the HSM", "warning"},
		"old backup":               {netHSM, files{backup(oldBackup + time.Hour): intact}, "warning: the last backup of the HSM", "a restore"},
		"change without a backup":  {netHSM, files{backup(0): intact, "private/hsm/backup-due": ""}, "warning: a change of the HSM", "ok: the last"},
		"truncated backup":         {netHSM, files{backup(0): intact[:len(intact)-1]}, "warning: the last backup of the HSM cannot be used", "ok: the last"},
		"passphrases in files":     {netHSM, files{admin: ""}, "note: administrator passphrases", "other users"},
		"sealed":                   {netHSM, files{sealed: ""}, "no backup", "administrator passphrases"},
		"sealed and left in files": {netHSM, files{sealed: "", admin: ""}, "warning: administrator passphrases", "other users"},
		"smaller backup": {
			netHSM,
			files{earlier + ".bkp": intact, earlier + ".json": description(9), later + ".bkp": intact, later + ".json": description(8)},
			"warning: the last backup of the HSM may lack keys", "ok: the last",
		},
		"unfinished rotation": {
			netHSM,
			files{backup(0): "", "private/hsm/backup-due": "", "private/hsm/rotating": ""},
			"problem: a rotation of the HSM's passphrases is unfinished", "a change of the HSM",
		},
		"unfinished restore": {
			netHSM,
			files{"state/signer/key-signatures.jsonl": `{"time":"2040-01-02T03:04:05Z","restore":"begun"}`},
			"warning: a restore of the HSM began on 2040-01-02 03:04 UTC", "PIN",
		},
		"gpg-agent":    {agent, nil, "note: gpg-agent counts signatures only", "HSM has no backup"},
		"refused PIN":  {token, files{"state/signer/pin-withheld": "refused\n"}, "stopped: the signer does not send its PIN to the signing device (the device refused", "HSM has no backup"},
		"readable PIN": {token, files{"pin": "123456"}, "warning: other users have access", "stopped"},
	} {
		all := files{"signer.toml": "state = 'DIR/state/signer'\n" + test.device}
		maps.Copy(all, test.files)
		if said := examine(t, all); !strings.Contains(said, test.expected) || strings.Contains(said, test.absent) {
			t.Errorf("%s: expected %q and not %q in:\n%s", name, test.expected, test.absent, said)
		}
	}
}
