//go:build long

package runbook_test

import (
	"fmt"
	"strings"
	"testing"
)

// helloSource is a script that writes the source tree of a package that builds in a second.
// The package also includes any files in the building machine's /usr/src.
const helloSource = `mkdir -p debian/source
echo '3.0 (native)' >debian/source/format
echo "echo $name $version" >program
cat >debian/changelog <<END
$name ($version) stable; urgency=medium

  * New.

 -- Example <packages@example.org>  Thu, 01 Jan 2026 12:00:00 +0000
END
cat >debian/control <<END
Source: $name
Section: misc
Priority: optional
Maintainer: Example <packages@example.org>
Rules-Requires-Root: no

Package: $name
Architecture: all
Description: greets
END
cat >debian/rules <<END
#!/usr/bin/make -f
build build-arch build-indep binary-arch:
clean:
	rm -rf debian/tmp debian/files
binary binary-indep:
	install -d -m 755 debian/tmp/DEBIAN
	install -D -m 755 program debian/tmp/usr/bin/$name
	cp -R /usr/src/. debian/tmp/usr/bin
	dpkg-gencontrol
	dpkg-deb --root-owner-group --build debian/tmp ..
END
chmod +x debian/rules
`

// writeSource writes the source package NAME_VERSION.dsc, and returns that file name. The edits are
// shell commands that first change the source's directory. A line that they append to debian/rules
// runs at the end of the build.
func (s *testInstallation) writeSource(t *testing.T, name, version string, edits ...string) string {
	t.Helper()
	s.publisher.Run(t, fmt.Sprintf(`name=%s version=%s
rm -rf $name-$version
mkdir $name-$version
cd $name-$version
%s%s
cd ..
dpkg-source --build $name-$version`, name, version, helloSource, strings.Join(edits, "\n")))
	return name + "_" + version + ".dsc"
}

// buildInCI builds a source that [testInstallation.writeSource] has written, on the
// publisher's machine. It returns the name of the package file.
func (s *testInstallation) buildInCI(t *testing.T, name, version string) string {
	t.Helper()
	s.publisher.Run(t, fmt.Sprintf("cd %s-%s\ndpkg-buildpackage --build=binary --no-sign", name, version))
	return name + "_" + version + "_all.deb"
}

// plant compromises a machine: from now on, each package that it builds contains usr/bin/planted.
func (m *machine) plant(t *testing.T) {
	t.Helper()
	m.Run(t, "echo backdoor >/usr/src/planted")
}

// clean undoes [machine.plant].
func (m *machine) clean(t *testing.T) {
	t.Helper()
	m.Run(t, "rm /usr/src/planted")
}

// submit returns the command that requests a release, waits for it, and stores its files in dist.
func submit(dsc string) string {
	return "reprosign submit " + dsc + " --suite stable --wait --out dist"
}

// release gets a version of a package signed, and publishes it in the directory apt.
func (s *testInstallation) release(t *testing.T, name, version string) {
	t.Helper()
	command := submit(s.writeSource(t, name, version))
	if s.confirmedBuilds {
		command += " --claim " + s.buildInCI(t, name, version)
	}
	s.publisher.try(t, command).want(t, 0, "signed, verified")
	s.publisher.try(t, fmt.Sprintf("reprosign publish apt dist/%s_%s_all.deb", name, version)).want(t, 0)
}

// freshApt prepares a shell in which apt knows only the installation's repository, and has
// no lists yet.
const freshApt = `rm -rf /srv/client
mkdir -p /srv/client/etc/apt/apt.conf.d /srv/client/etc/apt/preferences.d /srv/client/var/lib/apt/lists/partial /srv/client/var/cache/apt
cd /srv/client
: >status
echo 'deb [signed-by=/home/stable.apt.asc] copy:/home/apt stable main' >etc/apt/sources.list
echo 'Dir "/srv/client"; Dir::State::status "/srv/client/status"; APT::Sandbox::User "root";' >apt.conf
export APT_CONFIG=/srv/client/apt.conf
`

// aptGet runs apt-get update and downloads the package name, as a customer would.
func (s *testInstallation) aptGet(t *testing.T, name string) result {
	t.Helper()
	r := s.publisher.execute(t, freshApt+"apt-get update --error-on=any\napt-get download "+name+"\nls *.deb")
	r.script = "apt-get update && apt-get download " + name
	t.Logf("on a customer's machine:\n%v", r)
	return r
}

// wantOffered ends the test unless customers get this version of a package.
func (s *testInstallation) wantOffered(t *testing.T, name, version string) {
	t.Helper()
	s.aptGet(t, name).want(t, 0, name+"_"+version+"_all.deb")
}
