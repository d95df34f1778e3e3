//go:build e2e

package project_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/testkit"
)

// withNormalize runs a script in an empty directory, with the shell function normalize.
func withNormalize(t *testing.T, script string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "/bin/sh", "-ec", `umask 022; normalize() { python3 -I "$0" "$@"; }; `+script,
		testkit.Must(filepath.Abs("rules/normalize.py")))
	cmd.Dir = t.TempDir()
	cmd.Env = []string{"PATH=/usr/bin:/bin", "LC_ALL=C.UTF-8", "SOURCE_DATE_EPOCH=1700000000"}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestE2ENormalizedArchivesDependOnTheirContentAloneAndKeepIt(t *testing.T) {
	t.Parallel()
	out, err := withNormalize(t, `
mkdir -p one two d/empty; seq 9999 >d/a; ln d/a d/hard; ln -s a d/soft; echo x >d/grün; chmod +x d/grün; touch d/$(printf %0150d 1)
pack() {
	for end in tar tgz tar.bz2 tar.xz tar.zst; do tar -caf $1/a.$end --no-recursion -T list $2; done
	zip -qy $1/a.zip -@ <list
}
find d | sort >list; pack one --format=gnu
chmod -R g+w d; touch -d 2001-01-01 d/a
find d | sort -r >list; pack two "--format=pax --owner=x:7"
normalize 'one/*' 'two/*'; diff -r one two
normalize 'one/*'; diff -r one two
for f in one/*; do
	mkdir x
	case $f in *.zip) unzip -q $f -d x ;; *) tar -xf $f -C x; [ x/d/a -ef x/d/hard ] ;; esac
	diff -r --no-dereference d x/d; [ -x x/d/grün ]; rm -r x
done
gzip -t one/*gz; bzip2 -t one/*bz2; xz -t one/*xz; zstd -qt one/*zst`)
	if err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func TestE2ENormalizeKeepsWhatAFormatRequires(t *testing.T) {
	t.Parallel()
	out, err := withNormalize(t, `
mkdir META-INF a-1.dist-info p; touch A z META-INF/LICENSE META-INF/MANIFEST.MF a-1.dist-info/RECORD p/A p/PKG-INFO
printf application/epub+zip >mimetype; echo 'print("runs")' >p/__main__.py
zip -qr f.jar A META-INF; zip -q0 f.epub mimetype A; zip -qrD f.whl a-1.dist-info z; tar -czf f.tgz p
python3 -m zipapp p -p /usr/bin/python3 -o f.pyz
normalize 'f.*'
unzip -Z1 f.jar; unzip -Z1 f.whl; tar -tf f.tgz; ./f.pyz; head -c 58 f.epub | tail -c 28`)
	const want = "META-INF/ META-INF/MANIFEST.MF A META-INF/LICENSE z a-1.dist-info/RECORD p/ p/PKG-INFO p/A p/__main__.py runs mimetypeapplication/epub+zip"
	if got := strings.ReplaceAll(out, "\n", " "); err != nil || got != want {
		t.Errorf("got %v: %s\nwant %s", err, got, want)
	}
}

func TestE2ENormalizeRefusesWhatItWouldDamage(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		"true":                            "matches no file",
		"gzip <a >f.gz":                   "no valid tar or zip",
		"mkfifo f.tar":                    "not a regular file",
		"tar -czf f.apk a":                "would become invalid",
		"tar -cf f.tar a; cat a >>f.tar":  "data after its last member",
		"zip -q f.zip a; cat a >>f.zip":   "data after its last member",
		"tar -cz a | head -c 99 >f.tgz":   "leave out 'f.tgz'",
		"tar -cf f.tar --mode=4755 a":     "would lose its mode 4755",
		"mkfifo pipe; tar -cf f.tar pipe": "no file, directory or link",
	} {
		out, err := withNormalize(t, "seq 999 >a; "+script+"; normalize 'f.*'")
		if err == nil || !strings.Contains(out, want) || strings.Count(out, "\n") != 1 {
			t.Errorf("%s: got %v: %s\nwant one line with %q", script, err, out, want)
		}
	}
}
