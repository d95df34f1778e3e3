//go:build long

package cmd_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/bus"
	"github.com/reprosign/reprosign/internal/failure"
	"github.com/reprosign/reprosign/internal/publisher"
	"github.com/reprosign/reprosign/internal/repository"
	"github.com/reprosign/reprosign/signer/key"
)

func TestLongTheNextPublishFinishesOneThatWasKilledOrTimedOut(t *testing.T) {
	t.Parallel()
	a := newArchive(t, attest.IndexReport, houseOptions{})
	w := a.newWorkshop(t)
	w.write(t, "settings.toml", fmt.Sprintf("key = %q\n", filepath.Join(w.dir, "publisher.pem")))
	w.environ = append(w.environ, "REPROSIGN_CONFIG="+filepath.Join(w.dir, "settings.toml"))
	release, old := filepath.Join(w.dir, "apt/dists/stable/Release"), builtDeb(t, "hello", "1")
	w.run(t, 0, "reprosign", "publish", "apt", old)

	a.device.fail(fmt.Errorf("%w: its cable is out", key.ErrUnavailable))
	w.killAt(t, "its cable is out", "publish", "apt", builtDeb(t, "hello", "2"), "--remove", old)
	if out := w.run(t, 124, "reprosign", "publish", "apt", builtDeb(t, "never", "1"), "--timeout=0"); !strings.Contains(out, "its cable is out") {
		t.Errorf("the time-out does not say why:\n%s", out)
	}
	wantListed(t, release, "hello 1")
	a.device.recover()
	w.run(t, 0, "reprosign", "publish", "apt", builtDeb(t, "world", "1"), "--remove", old)
	wantListed(t, release, "hello 2", "world 1")
	if pool, err := os.ReadDir(filepath.Join(w.dir, "apt/pool/stable")); err != nil || len(pool) != 2 {
		t.Errorf("the pool has %v, %v", pool, err)
	}

	// The same reason reaches whoever waits for a release.
	a.house.device.fail(fmt.Errorf("%w: its fuse is blown", key.ErrUnavailable))
	built := a.submit(t, a.request(t, "1.0", nil))
	a.voteAll(t, built, build(t, "1.0", ""))
	w.killAt(t, "its fuse is blown", "wait", built.String())
}

func TestLongARefusedPublishChangesNothingAndBlocksNothing(t *testing.T) {
	t.Parallel()
	p := newPublishing(t, newArchive(t, attest.IndexReport, houseOptions{}))
	release, lower, world := filepath.Join(p.dir, "dists/stable/Release"), builtDeb(t, "hello", "1.9"), builtDeb(t, "world", "1")
	p.publish(t, nil, builtDeb(t, "hello", "1.10"))
	before := filesBelow(t, p.dir)
	result := p.publish(t, publisher.ErrRefused, lower)
	if said := fmt.Sprint(result.Verdict.Problems); !strings.Contains(said, "exempt") || !strings.Contains(fmt.Sprint(p.notices), "lower version than hello_1.10_amd64.deb") {
		t.Errorf("the signer says %s, the client %q", said, p.notices)
	}
	if diff := cmp.Diff(before, filesBelow(t, p.dir)); diff != "" {
		t.Errorf("after the refusal (-before +after):\n%s", diff)
	}

	p.stopSigner()
	if _, err := p.client.Publish(p.interruptAt(t, "signer"), publisher.Publication{Dir: p.dir, Add: []string{lower}}); err == nil || errors.Is(err, publisher.ErrRefused) {
		t.Fatalf("without a signer: %v", err)
	}
	p.startSigner(t)
	for range 2 {
		p.publish(t, nil, world)
		wantListed(t, release, "hello 1.10", "world 1")
		if _, err := p.client.Publish(t.Context(), publisher.Publication{Dir: p.dir, Remove: []string{world}}); err != nil {
			t.Fatal(err)
		}
		wantListed(t, release, "hello 1.10")
	}
}

func TestLongADecisionThatIsNeverSignedDoesNotTakeTheNextDate(t *testing.T) {
	t.Parallel()
	p := newPublishing(t, newArchive(t, attest.IndexReport, houseOptions{}))
	hello, world := builtDeb(t, "hello", "1"), builtDeb(t, "world", "1")
	r, err := repository.Open(p.dir, policy.IndexApt, "stable")
	if err != nil {
		t.Fatal(err)
	}
	_, err = r.Write(time.Now().Add(2*time.Second), 0) // as after a fast loop
	if err := errors.Join(err, r.Publish(), r.Close()); err != nil {
		t.Fatal(err)
	}
	p.device.fail(bus.Errorf(bus.KindDenied, "not this one"))
	p.publish(t, publisher.ErrRefused, hello)
	p.device.recover()
	p.publish(t, nil, world)
	wantListed(t, filepath.Join(p.dir, "dists/stable/Release"), "world 1")
}

func TestLongPublishKnowsTheSignersRefusalOfADate(t *testing.T) {
	t.Parallel()
	p := newPublishing(t, newArchive(t, attest.IndexReport, houseOptions{}))
	other, err := repository.Open(t.TempDir(), policy.IndexApt, "stable")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	ahead, err := other.Write(time.Now().Add(4*time.Minute), 0)
	if err != nil {
		t.Fatal(err)
	}
	x, err := publisher.ReadIndex(ahead)
	if err != nil {
		t.Fatal(err)
	}
	suite := &p.Version.Suites[0]
	if _, err := p.client.SignIndex(t.Context(), x, publisher.IndexTarget{Suite: suite, Index: &suite.Indexes[0]}); err != nil {
		t.Fatal(err)
	}
	_, err = p.client.Publish(t.Context(), publisher.Publication{Dir: p.dir})
	if !errors.Is(err, publisher.ErrRefused) || strings.Contains(err.Error(), "asking") || strings.Count(fmt.Sprint(p.notices), "retrying") != 1 {
		t.Errorf("%v, after the notices %q", err, p.notices)
	}
}

func TestLongPublishWaitsForAnotherOne(t *testing.T) {
	t.Parallel()
	p := newPublishing(t, newArchive(t, attest.IndexReport, houseOptions{}))
	other, err := repository.Open(p.dir, policy.IndexApt, "stable")
	if err != nil {
		t.Fatal(err)
	}
	deadline := p.client.Deadline
	p.client.Deadline = time.Now()
	p.publish(t, publisher.ErrPending)
	p.client.Deadline = deadline
	p.onWait = func(reason string) {
		if strings.Contains(reason, "another process is publishing stable") {
			other.Close()
		}
	}
	p.publish(t, nil)
}

// Each policy restarts the bus, while the next index is on its way.
func TestLongPublishFollowsThePolicy(t *testing.T) {
	t.Parallel()
	a := newArchive(t, attest.IndexReport, houseOptions{})
	p := newPublishing(t, a)
	release := filepath.Join(p.dir, "dists/stable/Release")
	p.publish(t, nil, builtDeb(t, "hello", "1"))
	if p.publish(t, nil) != nil {
		t.Error("an index was signed although nothing has changed")
	}
	p.changePolicy(t, func(s *policy.Suite) { s.Indexes[0].Validity = 3600 })
	p.publish(t, nil)
	if text, err := os.ReadFile(release); err != nil || !strings.Contains(string(text), "Valid-Until") {
		t.Errorf("with a validity: %v\n%s", err, text)
	}

	// This decision is never signed, because the next policy names another certificate.
	a.device.fail(key.ErrUnavailable)
	if _, err := p.client.Publish(p.interruptAt(t, key.ErrUnavailable.Error()), publisher.Publication{Dir: p.dir, Add: []string{builtDeb(t, "hello", "2")}}); err == nil {
		t.Fatal("signed without the device")
	}
	swap := func(s *policy.Suite) {
		s.Certificates[0].Fingerprint, s.Certificates[1].Fingerprint = s.Certificates[1].Fingerprint, s.Certificates[0].Fingerprint
		slices.Reverse(s.Certificates)
	}
	p.changePolicy(t, swap)
	if p.publish(t, nil) == nil || a.house.device.made.Load() != 2 {
		t.Errorf("the new certificate made %d signatures, want 2", a.house.device.made.Load())
	}
	wantListed(t, release, "hello 1")

	p.changePolicy(t, func(s *policy.Suite) { s.Indexes[0].PublishedAs = "trixie" })
	p.publish(t, nil)
	wantListed(t, filepath.Join(p.dir, "dists/trixie/Release"), "hello 1")
}

func TestLongPublishKeepsTwoIndexesWithOneNameApart(t *testing.T) {
	t.Parallel()
	p := newPublishing(t, newArchive(t, attest.IndexReport, houseOptions{}))
	p.publish(t, nil)
	two := *p.Version
	two.Suites = slices.Clone(two.Suites)
	second := two.Suites[0].Indexes[0]
	second.Name = "second"
	two.Suites[0].Indexes = []policy.Index{two.Suites[0].Indexes[0], second}
	p.client.Policy = &two
	if _, err := p.client.Publish(t.Context(), publisher.Publication{Dir: p.dir, Name: publisher.IndexName{Index: "second"}}); failure.StatusOf(err) != failure.Usage {
		t.Errorf("another index in the same place: %v", err)
	}
}
