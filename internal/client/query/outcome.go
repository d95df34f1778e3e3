package query

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
	"github.com/reprosign/reprosign/internal/base/retry"
	"github.com/reprosign/reprosign/internal/base/words"
	"github.com/reprosign/reprosign/internal/bus"
)

// pollInterval is the interval at which an [Inquiry] polls for an expected vote or
// comparison.
const pollInterval = time.Second

// ComparisonWait is how long a command that has waited for a release also waits for the comparison.
// Comparing a small package takes seconds.
const ComparisonWait = time.Minute

// Inquiry queries a coordinator for the details that explain the outcome of releases. If
// builds differ, these are the diagnosis, which tells whose builds differ, and the
// comparison, which tells how the files differ. Both can arrive shortly after a release has
// ended, so an Inquiry may wait for them.
type Inquiry struct {
	Conn *bus.Conn
	// Dashboard is the URL under which the user reaches the dashboard. If it is empty, the
	// URL that the coordinator reports is used.
	Dashboard string
	// Until is the deadline for waiting for an expected vote or comparison. Waiting is
	// called before each pause, with a description of the awaited event. Waiting may be nil
	// if Until has passed.
	Until   time.Time
	Waiting func(d *Release, expected string)
}

// Release fetches the current status of lastSeen's release, and describes it with
// [DescribeFully] and [Inquiry.Complete]. If the diagnosis is pending, it first waits for
// an expected vote, at most until q.Until.
func (q Inquiry) Release(ctx context.Context, lastSeen *Release) (*Release, error) {
	if err := q.awaitDiagnosis(ctx, lastSeen); err != nil {
		return nil, err
	}
	status, err := Submitted(lastSeen.Release, attest.Digest{}).Find(ctx, q.Conn)
	if err != nil {
		return nil, err
	}
	d, err := DescribeFully(ctx, q.Conn, status)
	if err != nil {
		return nil, err
	}
	d.Build = lastSeen.Build
	return d, q.Complete(ctx, d)
}

// awaitDiagnosis waits, at most until q.Until, for a vote that is about to show whose build
// differs. If all operators must agree, the first vote that contradicts the publisher's own
// build ends the release. Only a second vote shows which of the two is the outlier, and it
// often comes a moment later.
func (q Inquiry) awaitDiagnosis(ctx context.Context, d *Release) error {
	if !d.Diagnosis.Pending {
		return nil
	}
	for time.Now().Before(q.Until) {
		reply, err := q.Conn.Status(ctx, bus.StatusRequest{Release: d.Release, Work: true})
		if err != nil || reply.Release == nil {
			return err
		}
		if !reply.Release.Diagnosis.Pending || !slices.ContainsFunc(reply.Release.Votes, isAboutToCount) {
			return nil
		}
		q.Waiting(d, "another rebuilder, whose build shows who differs")
		if err := retry.Sleep(ctx, min(pollInterval, time.Until(q.Until))); err != nil {
			return err
		}
	}
	return nil
}

// isAboutToCount reports whether a rebuilder is building the release, has queued it, or has
// sent a vote that is not disclosed yet.
func isAboutToCount(v bus.VoteStatus) bool {
	return v.Now == "building" || v.Now == "queued" || v.View == "reported"
}

// Complete sets d.Page, d.Differences and d.Cause, as far as the coordinator knows them. It
// waits for a pending comparison, at most until q.Until. After an error, d keeps the values
// that were already set.
func (q Inquiry) Complete(ctx context.Context, d *Release) error {
	base, err := q.dashboardURL(ctx, d.Release)
	if err != nil {
		return err
	}
	d.link(base)
	for {
		found, err := q.Conn.Differences(ctx, d.Release)
		if err != nil || found == nil {
			return err
		}
		if base != "" {
			found.Link(d.Release)
		}
		cleanDifferences(found, base)
		d.Differences = found
		d.Cause = found.Cause
		left := time.Until(q.Until)
		if !found.Pending || left <= 0 {
			return nil
		}
		q.Waiting(d, "the comparison of its files")
		if err := retry.Sleep(ctx, min(pollInterval, left)); err != nil {
			return err
		}
	}
}

// Link adds the URL of its page to each release, if the dashboard's URL is known.
func (q Inquiry) Link(ctx context.Context, releases []*Release) error {
	if len(releases) == 0 {
		return nil
	}
	base, err := q.dashboardURL(ctx, releases[0].Release)
	for _, d := range releases {
		d.link(base)
	}
	return err
}

// dashboardURL returns q.Dashboard or else the URL that the coordinator reports, without a
// final slash, or "" if there is neither. The coordinator reports the URL only with the
// status of a release, so any known release id is needed.
func (q Inquiry) dashboardURL(ctx context.Context, release attest.Digest) (string, error) {
	reply, err := q.Conn.Status(ctx, bus.StatusRequest{Release: release, Dashboard: true})
	if err != nil {
		return "", err
	}
	return strings.TrimSuffix(cmp.Or(q.Dashboard, words.Plain(reply.Dashboard)), "/"), nil
}

func (d *Release) link(dashboard string) {
	if dashboard != "" {
		d.Page = dashboard + "/releases/" + d.Release.String()
	}
}

// cleanDifferences replaces control characters in the texts of d, and puts base before its
// relative URLs.
func cleanDifferences(d *bus.Differences, base string) {
	link := func(url *string) {
		if *url != "" {
			*url = base + words.Plain(*url)
		}
	}
	clean(&d.NotCompared, &d.Cause, &d.Advice)
	if d.Packages != nil {
		link(&d.Packages.URL)
	}
	for i := range d.Builds {
		b := &d.Builds[i]
		clean(&b.Rebuilder, &b.Operator, &b.View, (*string)(&b.Outcome))
		if b.Log != nil {
			link(&b.Log.URL)
		}
		if b.BuildInfo != nil {
			link(&b.BuildInfo.URL)
		}
	}
	for i := range d.Files {
		f := &d.Files[i]
		clean(&f.Name)
		cleanEach(f.Absent)
		for j := range f.Versions {
			clean(&f.Versions[j].Letter)
			cleanEach(f.Versions[j].Rebuilders)
			link(&f.Versions[j].URL)
		}
		for j := range f.Comparisons {
			c := &f.Comparisons[j]
			clean(&c.First, &c.Second, &c.Outcome, &c.MadeBy, &c.Cause)
			link(&c.URL)
			lines := strings.Split(c.Head, "\n")
			cleanEach(lines)
			c.Head = strings.Join(lines, "\n")
		}
	}
	for i := range d.Environment {
		clean(&d.Environment[i].Name)
		cleanEach(d.Environment[i].Values)
	}
}

func cleanDiagnosis(d *bus.Diagnosis) { clean((*string)(&d.Kind), &d.Text) }

func cleanEach(texts []string) {
	for i := range texts {
		clean(&texts[i])
	}
}
