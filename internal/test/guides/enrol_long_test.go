//go:build long

package guides_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/reprosign/reprosign/internal/test/harness"
)

// exportForUsers exports the trust files into the directory trust, and returns what is printed for users.
func exportForUsers(t *testing.T, server *harness.Machine, dir string) (lines, checksum string) {
	t.Helper()
	hints := server.In(t, dir, "reprosign trust export --dir trust 2>&1 >/dev/null")
	_, lines, found := strings.Cut(hints, "\n\n")
	if !found {
		t.Fatalf("there are no lines for users:\n%s", hints)
	}
	harness.Expect(t, server.Run(t, "sed 's/^    //' trust/README"), lines)
	checksum = regexp.MustCompile(`the trust file has policy \d+ with the checksum [0-9a-f]{64}`).FindString(hints)
	if checksum == "" {
		t.Fatalf("there is no checksum:\n%s", hints)
	}
	return lines, checksum
}

// mirrorFor serves a directory, and gives a user its URL and a system of their own.
func mirrorFor(t *testing.T, user, server *harness.Machine, dir string) {
	t.Helper()
	server.Interrupt(t) // users need only a static mirror
	server.Start(t, "python3 -u -m http.server --bind "+server.Address+" --directory "+dir+" 8000")
	server.Ready(t)
	user.Mounts = harness.Overlay(t, "/usr") + harness.Overlay(t, "/var") + harness.NoPackages + harness.Overlay(t, "/etc")
	user.Env = []string{"repository=http://" + server.Address + ":8000/"}
}

// emptyApt leaves a machine without sources, lists or the check. $host is the repository's URL without scheme
// and slash, and $old is a keyring with the repository's key that the user has installed earlier.
const emptyApt = `rm -rf /etc/apt /var/lib/apt/lists/* /var/lib/reprosign-verify
mkdir -p /etc/apt/sources.list.d /etc/apt/preferences.d /etc/apt/apt.conf.d /etc/apt/trusted.gpg.d
host=$(basename $repository) old=/etc/apt/old.gpg
cp trust/stable.apt.pgp $old
cd /etc/apt
stanza() { printf 'Types: deb\nURIs: %s\nSuites: stable\nComponents: main\nSigned-By: %s\n' $repository $old | sed "$1" >sources.list.d/old.sources; }
`

// wantWorkingApt checks that apt reads its sources without complaint, and that the check sees a package.
func wantWorkingApt(t *testing.T, user *harness.Machine) {
	t.Helper()
	if said := user.Run(t, "apt-get indextargets >/dev/null"); said != "" {
		t.Errorf("apt complains about its sources:\n%s", said)
	}
	harness.Expect(t, user.Run(t, "apt-get install -y --reinstall reprosign-sample"), "1 package from log-example-org-stable-apt")
}

// pasteBesideEntries runs the lines on machines that have other entries for the repository.
func pasteBesideEntries(t *testing.T, user *harness.Machine, lines string) {
	t.Helper()
	paste := "cd trust\n" + lines
	t.Run("a second time", func(t *testing.T) {
		harness.Expect(t, user.Run(t, paste), "stable is already in /etc/apt/sources.list.d/log-example-org-stable-apt.list:1")
		wantWorkingApt(t, user)
	})
	for name, entry := range map[string]string{
		"another keyring":           `echo "deb [signed-by=$old] $repository stable main" >sources.list; apt-get update`,
		"no keyring and no slash":   `mv $old trusted.gpg.d; echo "deb http://$host stable main" >sources.list`,
		"credentials":               `echo "deb [signed-by=$old] http://ann:secret@$host/ stable main" >sources.list.d/z.list`,
		"a stanza":                  `stanza ''`,
		"a disabled stanza":         `stanza '$a Enabled: no'`,
		"a comment":                 `echo "# deb [signed-by=$old] $repository stable main" >sources.list`,
		"two entries that conflict": `stanza ''; echo "deb [signed-by=/etc/apt/new.gpg] $repository stable main" >sources.list.d/log-example-org-stable-apt.list`,
	} {
		t.Run(name, func(t *testing.T) {
			user.Run(t, emptyApt+entry)
			user.Run(t, paste)
			wantWorkingApt(t, user)
		})
	}
	for name, url := range map[string]string{
		"another scheme in the URL": `https://ann:secret@$(basename $repository)`,
		"an escape in the URL":      `${repository}%61/`,
	} {
		t.Run(name, func(t *testing.T) {
			user.Run(t, emptyApt+`ln -sfn . ~/apt/a; stanza "s,^URIs.*,& ${repository}a,"`)
			user.Run(t, "repository="+url+"\n"+paste)
			wantWorkingApt(t, user)
		})
	}
	t.Run("another distribution", func(t *testing.T) {
		user.Run(t, emptyApt+`stanza 's/stable/stable-old/'`)
		// The server lacks that distribution, so its entry must be gone before the update.
		user.Run(t, strings.Replace(paste, "apt-get update", "rm /etc/apt/sources.list.d/old.sources; apt-get update", 1))
		wantWorkingApt(t, user)
	})
	t.Run("only source packages", func(t *testing.T) {
		user.Run(t, emptyApt+`echo "deb-src [signed-by=$old] $repository stable main" >sources.list`)
		harness.Expect(t, user.Run(t, paste), "repeat the deb-src entry in /etc/apt/sources.list with the type deb")
		user.Run(t, "sed -i 'p; s/deb-src/deb/' /etc/apt/sources.list; apt-get update")
		wantWorkingApt(t, user)
	})
	for name, mistake := range map[string]string{
		"a wrong path in the URL": "repository=${repository}wrong\n" + paste,
		"no key file":             "set +e\n" + lines,
	} {
		t.Run(name, func(t *testing.T) {
			user.Run(t, emptyApt)
			out, _ := user.Command(mistake).CombinedOutput() // only the state of apt matters here
			harness.Expect(t, string(out), "removed '/etc/apt/sources.list.d/")
			user.Run(t, "apt-get update --error-on=any")
		})
	}
	t.Run("another source that fails", func(t *testing.T) {
		user.Run(t, emptyApt+`stanza 's/stable/gone/'`)
		user.Run(t, paste)
		wantWorkingApt(t, user)
	})
	t.Run("a mistyped URL", func(t *testing.T) {
		user.Run(t, emptyApt)
		if out, err := user.Command("repository=apt.example.org\n" + paste).CombinedOutput(); err == nil {
			t.Errorf("the lines succeed:\n%s", out)
		}
		user.Run(t, "apt-get update")
	})
}

func TestLongTheExportedLinesEnableTheCheckForApt(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "user")
	one := g.Machines["one"]
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository apt --rule all --dir /srv/one")
	one.Start(t, "reprosign run /srv/one")
	one.In(t, "/srv/one", "release 1.1\npublish 1.1")
	lines, checksum := exportForUsers(t, one, "/srv/one")

	user := g.Machines["user"]
	one.In(t, "/srv/one", "reprosign trust export --dir page --url http://"+one.Address+`:8000 >two-lines
cp -r page/web/. apt
reprosign submit page/debian/*.dsc --suite stable --wait --out keyring
reprosign publish apt keyring/*.deb`)
	mirrorFor(t, user, one, "apt")
	user.Run(t, emptyApt)
	harness.Expect(t, user.Run(t, "cd trust\n"+lines), checksum)
	harness.Expect(t, user.Run(t, "apt-get install -y reprosign-sample"),
		"1 package from log-example-org-stable-apt, built by at least 1 operator", "Setting up reprosign-sample (1.1)")
	pasteBesideEntries(t, user, lines)

	t.Run("the lines of the installation page", func(t *testing.T) {
		user.Run(t, emptyApt)
		// The sections with an id are for other machines, such as those with an old apt.
		harness.Expect(t, user.Run(t, `curl -fsSL ${repository}install/index.html |
	sed -n '/^<details id=/,/^<\/details>/d; s/&gt;/>/g; s/&#39;/\x27/g; s/&amp;/\&/g; s,^<pre><code>\(.*\)</code></pre>,\1,p' >page-lines
head -n 2 page-lines | cmp - two-lines
sh -e page-lines`), "Setting up log.example.org-keyring", checksum)
		user.Run(t, "apt-get update\napt-get install -y --reinstall log.example.org-keyring")
		wantWorkingApt(t, user)
	})
}

func TestLongTheExportedLinesEnableTheCheckForPacman(t *testing.T) {
	t.Parallel()
	g := harness.NewGuide(t, "one", "user")
	one := g.Machines["one"]
	one.Run(t, "reprosign init --name log.example.org --user-id Example --hsm software --repository pacman --suite stable --rule all --dir /srv/one")
	one.Start(t, "reprosign run /srv/one")
	one.In(t, "/srv/one", "reprosign publish www")
	lines, checksum := exportForUsers(t, one, "/srv/one")

	user := g.Machines["user"]
	mirrorFor(t, user, one, "www")
	user.Run(t, `rm -rf /etc/pacman.d /var/lib/pacman
mkdir -p /etc/pacman.d/gnupg /var/lib/pacman
echo disable-dirmngr >/etc/pacman.d/gnupg/gpg.conf
printf '[options]\nArchitecture = auto\n' >/etc/pacman.conf
pacman-key --init`)
	for range 2 { // the second time adds no second section
		harness.Expect(t, user.Run(t, "cd trust\n"+lines), checksum)
	}
	if listed := user.Run(t, "pacman-conf --repo-list"); listed != "stable\n" {
		t.Errorf("pacman has the repositories %q, want stable", listed)
	}
	harness.Expect(t, user.Run(t, "reprosign-verify status"), "log-example-org-stable-")

	for name, section := range map[string]string{
		"an indented section": `printf ' [stable] \nServer = %s\n' $repository`,
		"an included section": `printf '[stable]\nServer = %s\n' $repository >/etc/pacman.d/more; echo Include = /etc/pacman.d/more`,
		"a comment":           `printf '#[stable]\n#Server = %s' $repository`,
	} {
		t.Run(name, func(t *testing.T) {
			user.Run(t, "(echo [options]; "+section+") >/etc/pacman.conf")
			if said := user.Run(t, "cd trust\n"+lines); strings.Contains(said, "error") {
				t.Errorf("the lines report an error:\n%s", said)
			}
			user.Run(t, "reprosign-verify refresh")
		})
	}
	t.Run("a section without signatures", func(t *testing.T) {
		user.Run(t, `printf '[stable]\nSigLevel = Never\nServer = %s\n' $repository >/etc/pacman.conf; rm /var/lib/pacman/sync/*`)
		harness.Expect(t, user.Run(t, "cd trust\n"+lines), "add DatabaseRequired to the end of this section's SigLevel, and run pacman -Syy")
		user.Run(t, "sed -i 's/^SigLevel.*/& DatabaseRequired/' /etc/pacman.conf\npacman -Syy\nreprosign-verify refresh\nreprosign-verify status")
	})
}
