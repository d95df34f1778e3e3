package nethsmtest_test

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/signer/nethsm/nethsmtest"
)

const restoreArguments = `{"backupPassphrase":"backup passphrase"}`

var (
	firstBackupPassphrase = testRequest{
		method: "PUT", path: "config/backup-passphrase", user: "admin", body: `{"newPassphrase":"backup passphrase","currentPassphrase":""}`,
	}
	signOnce = testRequest{method: "POST", path: "keys/ed/sign", user: "ns~operator", body: `{"mode":"EdDSA","message":"eA=="}`}
)

func backupOf(t testing.TB, s *nethsmtest.Server) string {
	t.Helper()
	file, err := io.ReadAll(testRequest{method: "POST", path: "system/backup", user: "backup"}.want(t, s, http.StatusOK, "").Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(file)
}

func restoring(user string, parts ...string) testRequest {
	var body strings.Builder
	for _, part := range parts {
		body.WriteString("--boundary\r\nContent-Disposition: form-data; name=\"any\"\r\n\r\n" + part + "\r\n")
	}
	return testRequest{
		method: "POST", path: "system/restore", user: user, body: body.String() + "--boundary--\r\n",
		header: map[string]string{"Content-Type": "multipart/form-data; boundary=boundary"},
	}
}

func TestOnlyABackupUserOutsideNamespacesGetsABackup(t *testing.T) {
	s := device(t)
	testRequest{method: "POST", path: "system/backup", user: "backup"}.want(t, s, 412, "Please configure backup key before doing a backup.")
	firstBackupPassphrase.want(t, s, 204, "-")
	firstBackupPassphrase.want(t, s, 403, "backup passphrase is incorrect.")
	testRequest{method: "PUT", path: "users/ns~backup", user: "ns~admin", body: `{"realName":"b","role":"Backup","passphrase":"soft hsm passphrase"}`}.want(t, s, 201, "-")
	for _, user := range []string{"admin", "operator", "ns~backup"} {
		testRequest{method: "POST", path: "system/backup", user: user}.want(t, s, 403, "-")
	}
	testRequest{method: "POST", path: "system/backup", user: "backup", header: map[string]string{"Accept": "application/json"}}.want(t, s, 406, "-")
	if file := backupOf(t, s); !strings.HasPrefix(file, "_NETHSM_BACKUP_\x01\x00\x00\x10") || !strings.HasSuffix(file, "\x00\x00\x00_NETHSM_BACKUP_END_") {
		t.Errorf("the backup does not have the device's framing: %q", file)
	}
}

func TestConfigAndSystemAreForAdministratorsOutsideNamespaces(t *testing.T) {
	s := device(t)
	for _, a := range []testRequest{
		{method: "GET", path: "system/info"},
		{method: "GET", path: "config/unattended-boot"},
		{method: "PUT", path: "config/unattended-boot"},
		{method: "PUT", path: "config/time"},
		{method: "PUT", path: "config/unlock-passphrase"},
		{method: "PUT", path: "config/backup-passphrase"},
		{method: "POST", path: "system/restore"},
	} {
		a.want(t, s, 401, "-")
		for _, a.user = range []string{"ns~admin", "operator", "backup"} {
			a.want(t, s, 403, "-")
		}
	}
}

func TestARestoreIsRefusedInTheDevicesWords(t *testing.T) {
	lost := device(t)
	firstBackupPassphrase.want(t, lost, 204, "-")
	file := backupOf(t, lost)
	s := nethsmtest.New()
	for says, parts := range map[string][]string{
		"Body cannot be empty.":                   nil,
		"Backup data cannot be empty.":            {restoreArguments},
		"Meta data is too large.":                 {strings.Repeat(" ", 1025), file},
		"Not a NetHSM backup file":                {restoreArguments, "x" + file},
		"No backupPassphrase provided":            {"{}", file},
		"Unexpected end of data":                  {restoreArguments, file[:len(file)-1]},
		"Internal and external version mismatch.": {restoreArguments, strings.Replace(file, "\x01", "\x00", 1)},
		"Version mismatch on restore, provided backup version is 2, server expects one of [ 0 1]": {restoreArguments, strings.Replace(file, "\x01", "\x02", 1)},
		"Could not decrypt backup-version, authentication failed. Is the passphrase correct?":     {`{"backupPassphrase":"wrong"}`, file},
	} {
		restoring("", parts...).want(t, s, 400, says)
	}
	restoring("", restoreArguments, file).want(t, s, 204, "-")
	restoring("", restoreArguments, file).want(t, s, 412, "Service not available") // it is locked
}

func TestABackupHasTheCountsOfTheLastFullHour(t *testing.T) {
	clock := newClock()
	lost := device(t, nethsmtest.WithClock(clock.now))
	firstBackupPassphrase.want(t, lost, 204, "-")
	signOnce.want(t, lost, 200, "")
	clock.at = clock.at.Add(time.Hour)
	signOnce.want(t, lost, 200, "")
	s := nethsmtest.New()
	restoring("", restoreArguments, backupOf(t, lost)).want(t, s, 204, "-")
	if got := s.Signatures()["ns~ed"]; got != 1 {
		t.Errorf("restored count is %d, expected 1", got)
	}
}

func TestARestoreToAnOperationalDeviceDeletesWhatIsNewer(t *testing.T) {
	s := device(t, nethsmtest.WithClock(newClock().now))
	firstBackupPassphrase.want(t, s, 204, "-")
	file := backupOf(t, s)
	signOnce.want(t, s, 200, "")
	expected := s.Signatures() // the count in memory survives
	testRequest{method: "POST", path: "keys/generate", user: "ns~admin", body: `{"type":"Curve25519","mechanisms":["EdDSA_Signature"]}`}.want(t, s, 201, "")
	testRequest{method: "DELETE", path: "users/metrics", user: "admin"}.want(t, s, 204, "-")

	restoring("admin", "{}", file).want(t, s, 204, "-")
	testRequest{method: "GET", path: "metrics", user: "metrics"}.want(t, s, 200, "")
	if diff := cmp.Diff(expected, s.Signatures()); diff != "" {
		t.Error(diff)
	}

	testRequest{
		method: "PUT", path: "config/unlock-passphrase", user: "admin", body: `{"newPassphrase":"a later passphrase","currentPassphrase":"soft hsm passphrase"}`,
	}.want(t, s, 204, "-")
	restoring("admin", "{}", file).want(t, s, 204, "-")
	testRequest{method: "POST", path: "unlock", body: `{"passphrase":"soft hsm passphrase"}`}.want(t, s, 204, "-")
}

func TestAnEarlierStateFileGetsADeviceIDThatStays(t *testing.T) {
	earlier, err := os.ReadFile("testdata/earlier-state.json")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "state.json")
	if err := os.WriteFile(file, earlier, 0o600); err != nil {
		t.Fatal(err)
	}
	id := func() any {
		s, err := nethsmtest.Load(file)
		if err != nil {
			t.Fatal(err)
		}
		return decode[map[string]any](t, s, testRequest{method: "GET", path: "system/info", user: "admin"})["deviceId"]
	}
	if first, second := id(), id(); first != second || first == "" {
		t.Errorf("got the ids %q and %q, expected the same", first, second)
	}
}

func FuzzRestore(f *testing.F) {
	lost := device(f)
	firstBackupPassphrase.want(f, lost, 204, "-")
	f.Add(restoreArguments, backupOf(f, lost))
	f.Add("{}", "_NETHSM_BACKUP_\x00\x00\x00\x00")
	f.Fuzz(func(t *testing.T, arguments, file string) {
		if status := restoring("", arguments, file).sendTo(nethsmtest.New()).StatusCode; status != 204 && status != 400 {
			t.Errorf("status %d, expected 204 or 400", status)
		}
	})
}
