//go:build long

package runbook_test

import (
	"strings"
	"sync"
	"testing"
)

const (
	publisherDiffers = "The rebuilders of example and gamma built the same files, so the source is reproducible. " +
		"The publisher's machine built something else: either it has another toolchain, or it is compromised"
	plantedMember = "added: data/usr/bin/planted"

	// pausable is an edit of a source. Its build waits on each machine that has the file /usr/src/pause.
	pausable = `sed -i 's|^binary binary-indep:|&\n\twhile test -e /usr/src/pause; do sleep 0.1; done|' debian/rules`
)

// after returns the part of a message that follows some words.
func (r result) after(words string) result {
	_, r.output, _ = strings.Cut(r.output, words)
	return r
}

// tamperedBuild returns the command with which a compromised CI submits hello 1.1.
func (s *testInstallation) tamperedBuild(t *testing.T) string {
	t.Helper()
	dsc := s.writeSource(t, "hello", "1.1", pausable)
	s.publisher.plant(t)
	return submit(dsc) + " --claim " + s.buildInCI(t, "hello", "1.1")
}

// releaseFromCleanCI follows the advice of a refusal, after somebody has cleaned the publisher's machine.
func (s *testInstallation) releaseFromCleanCI(t *testing.T, refusal result) {
	t.Helper()
	s.publisher.clean(t)
	refusal = refusal.after("to build it as the rebuilders do")
	s.publisher.runAdvised(t, refusal, "reprosign build").want(t, 0)
	s.publisher.runAdvised(t, refusal, "reprosign submit").want(t, 0, "signed, verified")
}

// endWarningOfSuspect follows doctor's advice about a machine that differs.
func (s *testInstallation) endWarningOfSuspect(t *testing.T, diagnosis string) {
	t.Helper()
	warning := s.server.await(t, "reprosign doctor", 7, diagnosis).after(diagnosis)
	s.server.await(t, "curl -s "+dashboard+"/", 0, "<b>Suspected machine</b>")
	s.server.runAdvised(t, warning, "reprosign explain").want(t, 0, diagnosis)
	s.server.runAdvised(t, warning, "reprosign withdraw", "ADMIN-KEY", adminKey).want(t, 0)
	s.server.await(t, "reprosign doctor", 0)
	s.server.await(t, "curl -s "+dashboard+"/", 0, "!Suspected machine")
}

func TestLongATamperedCIBuildIsBlamedOnCIInEachOrderOfVotes(t *testing.T) {
	t.Parallel()
	for _, last := range []string{"server", "gamma", "neither"} {
		t.Run(last+" votes late", func(t *testing.T) {
			t.Parallel()
			s := newTestInstallation(t, options{secondOperator: true, ciPublisher: true, confirmedBuilds: true})
			command := s.tamperedBuild(t)
			slow := map[string]*machine{"server": s.server, "gamma": s.gamma}[last]
			if slow != nil {
				slow.Run(t, "touch /usr/src/pause")
			}

			var refusal result
			var submitting sync.WaitGroup
			defer submitting.Wait()
			submitting.Go(func() { refusal = s.publisher.try(t, command) })
			s.server.await(t, "reprosign status hello=1.1", 0, "conflict")
			if slow != nil {
				slow.Run(t, "rm /usr/src/pause")
			}
			submitting.Wait()

			refusal.want(t, 3, publisherDiffers, plantedMember, "!not reproducible", "!fix the source")
			s.publisher.try(t, "reprosign explain hello_1.1_all.deb").want(t, 0, publisherDiffers, plantedMember)
			page := `curl -s "$(reprosign status hello=1.1 | awk '$1 == "page" { print $2 }')" | sed 's/<[^>]*>//g'`
			s.server.try(t, page).want(t, 0, "so the source is reproducible", "!not reproducible", "!different files")
			s.releaseFromCleanCI(t, refusal)
			s.endWarningOfSuspect(t, publisherDiffers)
		})
	}
}

func TestLongAVoteThatComesMuchLaterShowsWhoDiffers(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{secondOperator: true, ciPublisher: true, confirmedBuilds: true})
	s.gamma.Interrupt(t)

	refusal := s.publisher.try(t, s.tamperedBuild(t)).want(t, 3, "too few to tell", "no answer yet from gamma", plantedMember, "!not reproducible")
	s.gamma.start(t)
	s.publisher.await(t, refusal.command(t, "reprosign explain"), 0, publisherDiffers)

	s.releaseFromCleanCI(t, refusal)
}

func TestLongATamperedCIBuildIsRaisedWithOneRebuilderToo(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{ciPublisher: true, confirmedBuilds: true})
	const diagnosis = "one of these machines has another toolchain or is compromised"

	refusal := s.publisher.try(t, s.tamperedBuild(t)).want(t, 3, diagnosis, plantedMember, "!not reproducible")

	s.endWarningOfSuspect(t, diagnosis)
	s.releaseFromCleanCI(t, refusal)
}

func TestLongARebuilderThatDiffersFromAllOthersIsNamed(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{secondOperator: true, ciPublisher: true, confirmedBuilds: true})
	const diagnosis = "The rebuilder of gamma differs from all others, because example and the publisher built the same files"
	dsc := s.writeSource(t, "hello", "1.1")
	s.gamma.plant(t)

	refusal := s.publisher.try(t, submit(dsc)+" --claim "+s.buildInCI(t, "hello", "1.1")).want(t, 3, diagnosis, "compromised", "!not reproducible")
	s.gamma.clean(t)
	s.publisher.runAdvised(t, refusal, "reprosign retry").want(t, 0)

	s.publisher.try(t, refusal.script).want(t, 0, "continuing with the retry", "dist/hello_1.1_all.deb: stored")
	s.endWarningOfSuspect(t, diagnosis)
}

func TestLongABuildThatVariesIsCalledNotReproducible(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{secondOperator: true, confirmedBuilds: true})
	const stamped = `sed -i 's|^\tdpkg-gencontrol|\tdate +%s%N >debian/tmp/usr/bin/built-at\n&|' debian/rules`
	dsc := s.writeSource(t, "hello", "1.1", stamped)

	command := submit(dsc) + " --claim " + s.buildInCI(t, "hello", "1.1")
	s.publisher.try(t, command).want(t, 3, "all differ, so the build is not reproducible", "usr/bin/built-at", "!compromised")
	s.publisher.try(t, "reprosign build "+dsc+" --no-environment").want(t, 3, "usr/bin/built-at")

	s.release(t, "hello", "1.2")
	s.server.await(t, "reprosign doctor", 0)
}

func TestLongPackagesAreRebuiltForAHigherThresholdUnderConfirmedBuilds(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{confirmedBuilds: true})
	s.release(t, "hello", "1.0")
	s.addOperator(t, newMachine(s.server.Guide, "gamma", gammaDir), false)

	warning := s.publisher.try(t, "reprosign publish apt").want(t, anyStatus, "--again")
	s.publisher.runAdvised(t, warning, "reprosign submit", "SOURCE", "hello_1.0.dsc").want(t, 0, "signed, verified")

	s.publisher.try(t, "reprosign publish apt").want(t, 0, "!--again")
}

func TestLongNobodyShipsATamperedFileWithoutAWarning(t *testing.T) {
	t.Parallel()
	s := newTestInstallation(t, options{secondAdmin: true, ciPublisher: true, confirmedBuilds: true})
	s.publisher.try(t, s.tamperedBuild(t)).want(t, 3, publisherDiffers)
	const warning = "was claimed for hello 1.1 amd64 (stable), and no rebuilder built this file. " + publisherDiffers

	refusal := s.publisher.try(t, "reprosign publish apt hello_1.1_all.deb").want(t, 3, warning)
	s.server.try(t, `reprosign index exempt hello_1.1_all.deb --until "$(date -I -d '9 days')" --reason urgent --out e.json --key `+adminKey).want(t, anyStatus, warning)
	s.gamma.try(t, "reprosign countersign e.json --key "+gammaAdminKey).want(t, anyStatus, warning)

	s.publisher.runAdvised(t, refusal.after(warning), "reprosign explain").want(t, 0, publisherDiffers)
}
