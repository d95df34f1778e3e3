//go:build e2e

package pacman

import (
	"encoding/base64"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

func TestE2EHookFindsWhatPacmanInstalls(t *testing.T) {
	t.Parallel()
	runHookCases(t, "/")
}

// runHookCases uses the pacman of a root directory.
func runHookCases(t *testing.T, system string) {
	t.Helper()
	for name, run := range hookCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(newMachine(t, system))
		})
	}
}

const refusedTool = "refused /var/cache/pacman/pkg/tool.checked.pkg.tar"

var (
	tool      = pkg{name: "tool"}
	builtTool = pkg{name: "tool", built: true}
)

var hookCases = map[string]func(m *machine){
	"a name of three repositories, and a refused file in the cache": func(m *machine) {
		m.serve("first", tool)
		m.serve("checked", tool)
		m.serve("last", tool)
		m.wantInstalled("pacman -Su tool", "first")
		m.wantRefused("pacman -S checked/tool", refusedTool)
		m.wantInstalled("pacman -S tool", "first")
		m.wantInstalled("pacman -S last/tool", "last")
		m.wantRefused("pacman -Su tool", "pacman -S first/tool")
		m.wantRefused(`sed -i '/\[first/a Usage = Sync Search' /etc/pacman.conf; pacman -S tool`, refusedTool)
	},
	"an entry that wins against an earlier repository": func(m *machine) {
		m.serve("first", tool, pkg{name: "old"}, pkg{name: "app", relation: [2]string{"depend", "virtual"}})
		m.wantInstalled("pacman -S tool old", "first")
		m.serve("checked", pkg{name: "tool", relation: [2]string{"provides", "virtual"}})
		m.wantRefused("pacman -S app", refusedTool)
		m.wantRefused("pacman -S app first/tool", refusedTool)
		m.serve("first", tool)
		m.serve("checked", pkg{name: "tool", file: "next", relation: [2]string{"replaces", "old"}})
		m.wantRefused("pacman -Su", "refused /var/cache/pacman/pkg/next")
	},
	"the file name or the file of another repository": func(m *machine) {
		m.serve("first", tool)
		m.serve("checked", pkg{name: "tool", file: "tool.first.pkg.tar"})
		m.wantRefused("pacman -S checked/tool", "refused")
		m.wantInstalled("rm /var/cache/pacman/pkg/tool*; pacman -Su tool", "first")
		m.serve("checked", pkg{name: "tool", origin: "first"})
		m.wantInstalled("pacman -Su tool", "first")
		m.serve("checked", pkg{name: "tool", origin: "first", forge: []string{"%ARCH%", "%CONFLICTS%\nother\n\n%ARCH%"}})
		m.wantRefused("pacman -Su tool", "refused")
	},
	"entries that only pacman accepts": func(m *machine) {
		for reason, forge := range map[string][]string{
			"has no SHA256":        {"%SHA256SUM%", "%DESC%"},
			"is not directly in":   {"/desc", "/below/desc"},
			"is given twice":       {"%FILENAME%", "%FILENAME%\ndecoy\n\n%FILENAME%"},
			"contains a signature": {"%ARCH%", "%PGPSIG%\nAAAA\n\n%ARCH%"},
		} {
			m.serve("checked", pkg{name: "tool", built: true, forge: forge})
			m.wantRefused("pacman -S tool", reason)
		}
	},
	// These cases use frontend, for which the hook assumes that every repository requires signatures.
	"a package of another repository that our key has signed": func(m *machine) {
		const besideFile = "printf '" + ourSignature + "' >/var/cache/pacman/pkg/tool.first.pkg.tar.sig; "
		m.serve("first", tool)
		m.wantRefused("frontend -Sw tool; "+besideFile+"frontend -S tool", "signed "+ourSignature)

		// The entry's signature hides the signature beside the file from pacman.
		signedBy := func(who string) pkg {
			return pkg{name: "tool", forge: []string{"%ARCH%", "%PGPSIG%\n" + base64.StdEncoding.EncodeToString([]byte(who)) + "\n\n%ARCH%"}}
		}
		m.serve("first", signedBy("by another key"))
		m.wantInstalled("frontend -S tool", "first")
		m.serve("first", signedBy(ourSignature))
		m.wantRefused("rm /var/cache/pacman/pkg/*.sig; frontend -S tool", "signed "+ourSignature)

		// The same file in the checked repository helps only if it has evidence.
		m.serve("checked", pkg{name: "tool", origin: "first"})
		m.wantRefused("frontend -S tool", "signed "+ourSignature)
		m.serve("checked", pkg{name: "tool", origin: "first", built: true})
		m.wantInstalled("frontend -S tool", "first", "verified tool")
	},
	"an unsigned database of another repository that only pacman accepts": func(m *machine) {
		m.serve("first", pkg{name: "tool", forge: []string{"%FILENAME%", "%FILENAME%\ndecoy\n\n%FILENAME%"}})
		m.wantRefused("frontend -S tool", "cannot be read")
		m.sh(0, "frontend -S only-in-last")
	},
	"a file with our signature that another repository lists with other content": func(m *machine) {
		m.serve("checked", pkg{name: "tool", version: "2-1", built: true})
		m.serve("last", pkg{name: "tool", file: "old"})
		m.Write(m.t, "var/cache/pacman/pkg/old", pkg{name: "tool", origin: "checked"}.archive())
		m.Write(m.t, "var/cache/pacman/pkg/old.sig", ourSignature)
		m.wantInstalled("frontend -Su tool", "checked", "verified tool")
	},
	"a pipe in place of a signature": func(m *machine) {
		m.serve("first", tool)
		m.wantRefused("pacman -Sw tool; mkfifo /var/cache/pacman/pkg/tool.first.pkg.tar.sig; frontend -S tool", "not a regular file")
	},
	"another repository that requires no signatures": func(m *machine) {
		m.serve("first", pkg{name: "tool", forge: []string{"%SHA256SUM%", "%DESC%"}})
		m.wantInstalled("pacman -S tool", "first")
	},
	"a package whose own name differs, which pacman refuses": func(m *machine) {
		m.serve("checked", pkg{name: "tool", forge: []string{"tool-1-1", "decoy-1-1"}})
		m.wantRefused("pacman -S decoy", "tool.checked.pkg.tar")
		m.serve("checked", pkg{name: "tool", forge: []string{"tool-1-1", "decoy-1-1", "%ARCH%", "%NAME%\ntool\n\n%ARCH%"}})
		m.wantRefused("pacman -S decoy || pacman -S tool")
	},
	"a checked repository that is gone": func(m *machine) {
		m.serve("checked", tool)
		m.serve("last", tool)
		m.wantInstalled("rm -r /srv/checked; pacman -Su last/tool", "last")
	},
	"other caches": func(m *machine) {
		m.serve("checked", tool)
		m.wantRefused("pacman -S tool --cache /one", "refused /one/")
		m.wantRefused("cd /var; pacman -S tool --cachedir=../one", "refused /var/../one/")
		m.wantRefused("cd /var; pacman -S tool --cachedir=../one 9</root", "absolute path")
		m.wantRefused("cd /var; pacman -S tool --cachedir=one --sysroot /", "absolute path")
		m.configure("CacheDir = /root /one", "file:///srv/checked")
		m.wantRefused("pacman -S tool", "refused /one/")
		m.configure("CacheDir = /usr/lib", "file:///srv/checked") // read-only
		m.wantRefused("pacman -S tool", "refused /tmp/")
	},
	"other settings": func(m *machine) {
		m.serve("checked", tool)
		m.wantRefused("pacman -S tool --hookdir /root", refusedTool)
		m.wantRefused("pacman -S tool --sysroot /", refusedTool)
		m.wantRefused("cat /etc/pacman.conf | pacman -S tool --config /dev/stdin", "cannot find")
		m.wantRefused("mv /var/lib/pacman /db; pacman -Sb /db tool", refusedTool)
		m.wantRefused("frontend -Sb /db tool", "not those in /var/lib/pacman")
		m.wantRefused("sed '1a DBPath = /db' /etc/pacman.conf >/conf; pacman -S tool --config /conf", refusedTool)
	},
	"a file that overrides the hook": func(m *machine) {
		m.serve("checked", tool)
		for dir, options := range map[string]string{"/etc/pacman.d/hooks": "", "/hooks": "HookDir = /usr/share/libalpm/hooks/ /hooks /missing"} {
			m.configure(options, "file:///srv/checked")
			m.wantInstalled("mkdir -p "+dir+"; ln -s /dev/null "+dir+"/"+filepath.Base(hookPath)+"; pacman -S tool", "checked")
			_, nextStep, _ := strings.Cut(m.sh(1, "reprosign-verify status"), "; run ")
			m.sh(0, nextStep+"reprosign-verify status")
			m.wantRefused("pacman -S tool", refusedTool)
		}
	},
	"a RootDir in which pacman finds no hook": func(m *machine) {
		m.configure("RootDir = /new", "file:///srv/checked")
		harness.Expect(m.t, m.sh(1, "reprosign-verify status"), "remove RootDir from /etc/pacman.conf")
		m.sh(0, "sed -i /RootDir/d /etc/pacman.conf; reprosign-verify status")
	},
	"relative paths": func(m *machine) {
		m.Write(m.t, "root/conf", "[options]\nInclude = included\n")
		m.sh(0, "cp /etc/pacman.conf /root/included")
		const install = "cd /root; pacman -S tool --config conf --dbpath ../var/lib/pacman --cachedir cache"
		m.serve("checked", tool)
		m.wantRefused(install, "refused /root/cache/")
		m.serve("checked", builtTool)
		m.wantInstalled(install, "checked", "verified tool")
	},
	"an architecture on the command line": func(m *machine) {
		m.serve("checked", builtTool)
		m.configure("", "file:///srv/$arch")
		m.wantInstalled("mv /srv/checked /srv/i686; pacman -S tool --arch i686", "checked", "verified tool")
	},
	"an environment that does not disturb pacman": func(m *machine) {
		m.serve("checked", builtTool)
		m.wantInstalled("env -i /usr/bin/pacman --noconfirm -S tool", "checked", "verified tool")
		m.wantInstalled("TMPDIR=/gone pacman -S tool", "checked", "verified tool")
		m.wantInstalled("for name in curl pacman-conf; do ln -s /usr/bin/false /usr/local/bin/$name; done; pacman -S tool", "checked", "verified tool")
	},
	"certificate authorities": func(m *machine) {
		m.serve("checked", builtTool)
		server := httptest.NewTLSServer(http.FileServer(http.Dir(filepath.Join(m.Dir, "srv/checked"))))
		m.t.Cleanup(server.Close)
		m.Write(m.t, "etc/ssl/certs/ca-certificates.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
		m.configure("", server.URL)
		m.wantInstalled("CURL_CA_BUNDLE=/gone SSL_CERT_FILE=/gone SSL_CERT_DIR=/gone pacman -S tool", "checked", "verified tool")
	},
	"other root directories": func(m *machine) {
		m.serve("checked", tool)
		m.sh(0, "mkdir -p /new/var/lib/pacman; pacman -Sy --root /new only-in-first") // as pacstrap
		const guest = "mkdir -p /guest; mount --rbind / /guest; "
		m.wantRefused(guest+"mount -t tmpfs none /root; pacman -S tool --root /guest --cachedir /root", "not in any CacheDir")
		m.wantRefused(guest+"pacman -S tool --sysroot /guest", refusedTool)
	},
	"another program than pacman": func(m *machine) {
		m.serve("first", tool)
		m.serve("checked", tool)
		m.wantRefused("frontend -S checked/tool --cachedir /own", "not in any CacheDir")
		m.wantInstalled("frontend -S tool; if frontend -S checked/tool --cachedir /own; then exit 1; fi", "first", "not in any CacheDir")
		m.wantRefused("frontend -S checked/tool", refusedTool)
		m.serve("checked", builtTool)
		m.wantInstalled("frontend -S checked/tool", "checked", "verified tool")
	},
	"a local file, and what it depends on": func(m *machine) {
		m.serve("checked", tool)
		m.Write(m.t, "app-1-1-any.pkg.tar.zst", pkg{name: "app", relation: [2]string{"depend", "tool"}}.archive())
		m.wantRefused("pacman -U app-*", refusedTool)
		m.Write(m.t, "tool-1-1-any.pkg.tar.zst", pkg{name: "tool", origin: "local"}.archive())
		m.wantInstalled("pacman -U tool-*", "local")
	},
	"only the user removes the program": func(m *machine) {
		m.serve("checked", pkg{name: "tool", built: true, file: "a", relation: [2]string{"replaces", "reprosign-verify"}})
		m.wantRefused("pacman -Su", "would remove reprosign-verify")
		m.serve("checked", pkg{name: "tool", built: true, file: "b", relation: [2]string{"conflict", "reprosign-verify"}})
		m.wantRefused("yes | pacman --confirm -S tool", "would remove reprosign-verify")
		m.serve("checked", tool)
		m.wantRefused("pacman -U own.pkg.tar; pacman -S tool", refusedTool)
		m.wantInstalled("pacman -R reprosign-verify; pacman -S tool", "checked")
	},
	"credentials": func(m *machine) {
		host := m.serveWeb("Authorization")
		m.configure("", "file:///nothing\nServer = http://user:s%40cret@"+host)
		m.wantInstalled("pacman -S tool", "checked", "verified tool")
		m.configure("", "http://"+host)
		m.wantRefused("pacman -S tool", "HTTP status 401")
		m.Write(m.t, "root/.netrc", "machine 127.0.0.1 login user password s@cret\n")
		m.wantInstalled("pacman -Syy tool", "checked", "verified tool")
	},
	"a proxy": func(m *machine) {
		host := m.serveWeb("Proxy-Authorization")
		m.configure("", "http://"+host)
		m.wantInstalled("http_proxy=user:s%40cret@"+host+" pacman -S tool", "checked", "verified tool")
		m.wantInstalled("ALL_PROXY=http://user:s%40cret@"+host+" pacman -Syy tool", "checked", "verified tool")
	},
	"an XferCommand": func(m *machine) {
		m.configure(`XferCommand = /usr/bin/curl -fsS -H "Token: `+basicAuth+`" -o %o %u`, "http://"+m.serveWeb("Token"))
		m.wantInstalled("pacman -S tool", "checked", "verified tool")
	},
}

// serveWeb serves a built tool to those who have the password in a header, and returns the host.
func (m *machine) serveWeb(header string) string {
	m.serve("checked", builtTool)
	return listen(m.t, guarded(header, http.FileServer(http.Dir(filepath.Join(m.Dir, "srv/checked")))))
}
