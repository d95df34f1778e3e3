package pgexternal

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestAConnectionStringDefaultsToVerifiedTLSForOtherMachines(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]Address{
		"host=db1.example.org,db2.example.org user=a":    {"db1.example.org,db2.example.org", "5432", "verify-full"},
		"host=localhost,db.example.org port=1,2\nuser=a": {"localhost,db.example.org", "1,2", "verify-full"},
		"host=localhost user=a sslrootcert=ca.pem":       {"localhost", "5432", "verify-full"},
		"host = '/run/postgresql,::1' user=a":            {"/run/postgresql,::1", "5432", "disable"},
	} {
		if got, err := parseAdmin(text); err != nil || got.Address != want {
			t.Errorf("%q: got %v, %v; want %v", text, got.Address, err, want)
		}
	}
}

func TestABadConnectionStringIsRefusedAndNotRepeated(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"postgres://a:hunter@db/postgres":     "of the form",
		"host=db user=a password=my hunter":   "of the form",
		"host=db user=a password='hunter":     "of the form",
		"host=db password=hunter":             "of the form",
		"host=db user=a password=my hunter=2": "may only have",
		"host= password=hunter user=a":        "host must name",
		"host=db, user=a":                     "host must name",
		"host=db port=hunter user=a":          "a port is a number",
		"host=db port=1,2 user=a":             "one port for each host",
		"host=db user=a sslmode=require":      "verify-full",
		"host=::1,db user=a sslmode=disable":  "verify-full",
	} {
		if _, err := parseAdmin(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func FuzzAValueIsReadAsWrittenHereAndByTheDriver(f *testing.F) {
	for _, seed := range []string{"plain", `it's a \ b`, "a\nhost=b", "host=db user=a port=1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		_, _ = parseAdmin(value) // it must not panic
		if value == "" || strings.Contains(value, "\x00") {
			return
		}
		text := "host=localhost user=a" + keyword("password", value)
		if got, err := parseAdmin(text); err != nil || got.password != value {
			t.Errorf("%q: got %q, %v", text, got.password, err)
		}
		if got, err := pgconn.ParseConfig(text); err != nil || got.Password != value {
			t.Errorf("%q: the driver reads another value: %v", text, err)
		}
	})
}
