//go:build long

package postgres_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/admin/postgres"
)

// The programs of two major versions, as they lie beside one another once Debian
// 12 has been upgraded to Debian 13.
const (
	oldPrograms = "/usr/lib/postgresql/15/bin"
	newMajor    = "17"

	insideVariable = "REPROSIGN_BOX_TEST_INSIDE" // set for the test that runs in the upgraded system
)

func TestLongAPrivateDatabaseMovesToTheNextVersionByItself(t *testing.T) {
	if os.Getenv(insideVariable) == "" {
		runInside(t, upgradedSystem(t))
		return
	}
	dir := filepath.Join(shortDir(t), "pg")
	t.Setenv("PG_BINDIR", oldPrograms)
	before := start(t, postgres.Options{Dir: dir, Durable: true})
	if err := before.EnsureDatabase(t.Context(), "reprosign"); err != nil {
		t.Fatal(err)
	}
	query(t, before, "reprosign", "CREATE ROLE voter; CREATE TABLE kept (n bigserial, d bytea); GRANT SELECT ON kept TO voter;"+
		"INSERT INTO kept (d) SELECT sha256(i::text::bytea) FROM generate_series(1, 10000) i")
	const sum = "SELECT count(*), sum(n), md5(string_agg(d, '' ORDER BY n)), has_table_privilege('voter', 'kept', 'SELECT') FROM kept"
	want := query(t, before, "reprosign", sum)
	// The machine went down hard.
	if err := before.Crash(); err != nil {
		t.Fatal(err)
	}
	stop(t, before)

	t.Setenv("PG_BINDIR", "")
	for range 2 { // the second start has nothing to move
		after := start(t, postgres.Options{Dir: dir, Durable: true})
		if got := query(t, after, "reprosign", "SHOW server_version"); !strings.HasPrefix(got, newMajor+".") {
			t.Errorf("version: got %s, want %s", got, newMajor)
		}
		if got := query(t, after, "reprosign", sum); got != want {
			t.Errorf("data: got %s, want %s", got, want)
		}
		if got := query(t, after, "reprosign", "SELECT count(*) > 0 FROM pg_stats WHERE tablename = 'kept'"); got != "t" {
			t.Error("the planner has no statistics")
		}
		stop(t, after)
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 2 {
		t.Errorf("left in the directory: %v, %v; want data and lock", left, err)
	}
}

// upgradedSystem is a Debian 13 root that still has the PostgreSQL of Debian 12.
func upgradedSystem(t *testing.T) string {
	t.Helper()
	repositories, err := exec.CommandContext(t.Context(), "apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").Output()
	if err != nil {
		t.Fatalf("asking apt for the repository of this machine: %v", err)
	}
	lines := strings.Fields(string(repositories))
	if len(lines) == 0 {
		t.Fatal("apt of this machine knows no repository of Debian")
	}
	root := filepath.Join(t.TempDir(), "root")
	out, err := exec.CommandContext(t.Context(), "mmdebstrap", "--variant=extract", "--hook-dir=/usr/share/mmdebstrap/hooks/merged-usr",
		"--include=postgresql-15,postgresql-"+newMajor+",dash,coreutils", "trixie", root,
		"deb "+lines[0]+" trixie main", "deb "+lines[0]+" bookworm main").CombinedOutput()
	if err != nil {
		t.Fatalf("making a Debian root: %v\n%s", err, out)
	}
	return root
}

// runInside runs this very test in another root.
func runInside(t *testing.T, root string) {
	t.Helper()
	self, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{
		"test":       self,
		"etc/passwd": []byte("root:x:0:0::/root:/bin/sh\npostgres:x:70:70::/:/bin/sh\n"),
	} {
		if err := os.WriteFile(filepath.Join(root, name), content, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	inside := exec.CommandContext(t.Context(), "unshare", "--mount", "--pid", "--fork", "sh", "-euc",
		`mkdir -p "$1/proc" "$1/tmp"; mount -t proc proc "$1/proc"; mount --rbind /dev "$1/dev"; exec chroot "$1" /test -test.v -test.run "^$2\$"`,
		"sh", root, t.Name())
	inside.Env = []string{insideVariable + "=1", "PATH=/usr/bin:/bin:/usr/sbin:/sbin"}
	out, err := inside.CombinedOutput()
	if err != nil || !slices.Contains(strings.Split(string(out), "\n"), "PASS") {
		t.Fatalf("%v\n%s", err, out)
	}
}
