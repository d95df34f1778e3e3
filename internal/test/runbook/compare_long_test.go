//go:build long

package runbook_test

import (
	"strings"
	"testing"
)

func TestLongGeneratedPagesDoNotHideAPlantedFile(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{ciPublisher: true, confirmedBuilds: true})
	dsc := s.writeSource(t, "hello", "1.0")
	deb := s.buildInCI(t, "hello", "1.0")
	s.publisher.Run(t, "dpkg-deb --raw-extract "+deb+` tampered
mkdir -p tampered/opt/html tampered/usr/sbin
seq -f tampered/opt/html/%g.html 300 | xargs touch tampered/usr/sbin/planted
dpkg-deb --root-owner-group --build tampered `+deb)

	r := s.publisher.try(t, submit(dsc)+" --claim "+deb).
		want(t, 3, "added: data/opt/ (the whole directory, with 300 files)", "added: data/usr/sbin/planted", "read the full list in ")
	_, rest, _ := strings.Cut(r.output, "read the full list in ")
	list, _, _ := strings.Cut(rest, "\n")
	s.publisher.try(t, "cat "+list).want(t, 0, "added: data/opt/html/300.html")
}
