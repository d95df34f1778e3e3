//go:build e2e

package roots_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/test/sandboxtest"
	"github.com/reprosign/reprosign/internal/test/testkit"
	"github.com/reprosign/reprosign/rebuilder/roots"
)

// rawDeb writes a package of empty files and links, also such as dpkg-deb would not pack. It is
// named attack, so it is unpacked before the basic system.
func rawDeb(t *testing.T, fields string, files ...*tar.Header) string {
	t.Helper()
	pack := func(text string, headers ...*tar.Header) string {
		var out bytes.Buffer
		w := tar.NewWriter(&out)
		var err error
		for _, h := range headers {
			h.Mode, h.Size = 0o644, int64(len(text))
			err = errors.Join(err, w.WriteHeader(h))
		}
		_, unwritten := io.WriteString(w, text)
		testkit.Check(t, errors.Join(err, unwritten, w.Close()))
		return out.String()
	}
	deb := []byte("!<arch>\n")
	for _, member := range [][2]string{
		{"debian-binary", "2.0\n"},
		{"control.tar", pack(controlOf("attack", "1.0", fields), &tar.Header{Name: "./control"})},
		{"data.tar", pack("", files...)},
	} {
		deb = fmt.Appendf(deb, "%-16s%-12d%-6d%-6d%-8d%-10d`\n%s", member[0], 0, 0, 0, 644, len(member[1]), member[1])
	}
	name := filepath.Join(t.TempDir(), "attack_1.0_all.deb")
	testkit.Check(t, os.WriteFile(name, deb, 0o600))
	return name
}

func TestE2ENoPackageReachesFilesOutsideItsRoot(t *testing.T) {
	t.Parallel()
	const essential = "Essential: yes\n"
	box, host := newSandbox(t), sandboxtest.Dir(t)
	key := filepath.Join(host, "key")
	testkit.Check(t, errors.Join(os.Chmod(host, 0o777), os.WriteFile(key, []byte("secret"), 0o600)))
	script := func(text string) map[string]content {
		return map[string]content{"attack": {"DEBIAN/postinst": "#!/bin/sh\n" + text}}
	}
	for name, test := range map[string]struct {
		archive *testArchive
		want    string
	}{
		"path with dots": {
			newTestArchive(t, nil, rawDeb(t, essential, &tar.Header{Name: "./../../../.." + host + "/new"})), "at package attack 1.0",
		},
		"file below a link": {
			newTestArchive(t, nil, rawDeb(t, "", link("./out", host), &tar.Header{Name: "./out/new"})), "at package attack 1.0",
		},
		"dpkg's directory is a link": {
			newTestArchive(t, nil, rawDeb(t, essential, link("./var/lib/dpkg", "../../opt"), &tar.Header{Name: "./opt/file"})),
			"package attack 1.0 all: unsafe root directory: /var/lib/dpkg is not",
		},
		"link in a package that dpkg unpacks": {
			newTestArchive(t, nil, rawDeb(t, "", link("./sys", host))), "package attack 1.0 all: unsafe root directory: /sys is not",
		},
		"list of users is a link": {newTestArchive(t, script("ln -sf "+key+" /etc/passwd")), "/etc/passwd is not a plain file"},
		"mount point is a link":   {newTestArchive(t, script("rm -r /var/tmp; ln -s "+host+" /var/tmp")), "/var/tmp is not a plain directory; no package"},
	} {
		t.Run(name, func(t *testing.T) {
			if err := refusal(t, test.archive, test.archive.config(t, box)); !errors.Is(err, roots.ErrInstall) || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want …%s…", err, test.want)
			}
			if got := namesIn(t, host); !slices.Equal(got, []string{"key"}) {
				t.Errorf("the host's directory holds %q", got)
			}
		})
	}
}

// wantTooLarge expects a fault of the disk, which uses up no attempt.
func wantTooLarge(t *testing.T, err error, want string) {
	t.Helper()
	if fault, ok := errors.AsType[*roots.MachineError](err); !ok || fault.Cause != attest.CauseDisk || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want a fault of the disk and …%s…", err, want)
	}
}

func TestE2EAPackageThatFillsTheDiskIsNamed(t *testing.T) {
	t.Parallel()
	box := newSandbox(t)
	for name, huge := range map[string]content{
		"announced": {"control": "Installed-Size: 70000\n"},
		"by script": {"DEBIAN/postinst": "#!/bin/sh\nhead -c 70M /dev/zero >/huge"},
	} {
		t.Run(name, func(t *testing.T) {
			a := newTestArchive(t, map[string]content{"huge": huge})
			config := a.config(t, box)
			config.RootBytes = 64 << 20
			wantTooLarge(t, refusal(t, a, config), "package huge 1.0")
		})
	}
}
