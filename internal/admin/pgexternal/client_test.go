package pgexternal

import (
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

func TestAProgramGetsThePasswordInAFileAndNoArgument(t *testing.T) {
	t.Parallel()
	for _, dsn := range []string{"host=a,b port=1,2 password='se:cret' pool_max_conns=3", "postgres://u:se%3Acret@a:1,b:2/d?pool_max_conns=3"} {
		var out strings.Builder
		testkit.Check(t, testkit.Must(NewClient(dsn)).Run(t.Context(), nil, &out, "sh", "-c", `echo "$2"; cat "${2##*passfile=}"`))
		argument, file, _ := strings.Cut(out.String(), "\n")
		if !strings.Contains(argument, "host=a,b port=1,2") || strings.Contains(argument, "cret") || strings.Contains(argument, "pool") || file != "*:*:*:*:se\\:cret\n" {
			t.Errorf("%s: argument %q, file %q", dsn, argument, file)
		}
	}
}

func FuzzAClientKeepsThePasswordOutOfItsConnectionString(f *testing.F) {
	f.Add("host=a password='b c'")
	f.Add("postgresql://a:b@[::1]:5432/c?password=d")
	f.Fuzz(func(t *testing.T, dsn string) {
		c, err := NewClient(strings.ReplaceAll(dsn, "passfile", "other")) // so that it opens no file
		if values, _ := parseKeywords(c.dsn); err == nil && values["password"] != "" {
			t.Errorf("got %q", c.dsn)
		}
	})
}
