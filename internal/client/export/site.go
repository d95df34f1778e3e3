package export

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/enrol"
	"github.com/reprosign/reprosign/internal/pure/indexformat"
)

// site contains the URLs of the repositories and the installation page. No policy has these
// addresses, so each export passes them on to the next export in its manifest.
type site struct {
	Web       string     `json:"web,omitzero"` // where web/ is served; empty means at the first location
	Locations []location `json:"locations"`
}

// location is where one index is served.
type location struct {
	Index string `json:"index"` // SUITE.INDEX
	URL   string `json:"url"`
	// Source is the project after which files and packages are named; it may be empty. It is chosen
	// once, because users would get no further keys if a later tag key renamed their keyring package.
	Source string `json:"source,omitzero"`
	IsRPM  bool   `json:"rpm,omitzero"`
}

var (
	// plainURL matches the URLs that mean the same to a shell, to apt and to pacman.
	plainURL = regexp.MustCompile(`^https?://[\w.:\[\]-]{1,260}(/[\w.~%+/-]{0,700})?$`)
	// plainSource matches the sources after which a package can be named.
	plainSource = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]*$`)
)

// downloads returns the URL of the directory with the installation page and its files.
func (s *site) downloads() string { return s.web() + "/" + installDir }

func (s *site) web() string { return cmp.Or(s.Web, s.Locations[0].URL) }

// isValid reports whether the values from a manifest are safe in scripts and in apt's sources.
func (s *site) isValid() bool {
	for _, l := range s.Locations {
		if !plainURL.MatchString(l.URL) {
			return false
		}
		if l.Source != "" && !plainSource.MatchString(l.Source) {
			return false
		}
	}
	return s.Web == "" || plainURL.MatchString(s.Web)
}

// apply validates o.URLs and o.WebURL, and stores them in s.
func (s *site) apply(o Options, p *policy.Version, repositories []enrol.Repository) (err error) {
	for _, given := range o.URLs {
		index, address := "", given
		if before, after, found := strings.Cut(given, "="); found && !strings.Contains(before, "/") {
			index, address = before, after
		}
		address, err := cleanURL("--url", address)
		if err != nil {
			return err
		}
		chosen, err := s.choose(index, address, repositories)
		if err != nil {
			return err
		}
		for _, r := range chosen {
			suite, err := p.Suite(r.Suite)
			if err != nil {
				return err
			}
			isRPM := r.Format == policy.IndexRPM
			s.setLocation(location{Index: r.ID, URL: address, Source: s.sourceOf(suite, isRPM), IsRPM: isRPM})
		}
	}
	if o.WebURL == "" {
		return nil
	}
	if len(s.Locations) == 0 {
		return failure.Advise(failure.Usagef("--web-url is given, but the repository's address is unknown"), "pass that address with --url")
	}
	s.Web, err = cleanURL("--web-url", o.WebURL)
	return err
}

// cleanURL validates address and removes trailing slashes. Its error does not quote the
// URL, which may contain a password.
func cleanURL(flag, address string) (string, error) {
	if !plainURL.MatchString(address) {
		return "", failure.Advise(failure.Usagef("%s is not a plain web address", flag),
			"write it like https://pkg.example.org/apt, without login, query or spaces")
	}
	return strings.TrimRight(address, "/"), nil
}

// choose returns the repositories that address applies to. name is the ID of an index. It
// may be empty if there is only one index, or two that can share a directory.
func (s *site) choose(name, address string, all []enrol.Repository) ([]enrol.Repository, error) {
	shareDirectory := len(all) == 2 && all[0].Suite == all[1].Suite && indexformat.CanShareDirectory(all[0].Format, all[1].Format)
	switch {
	case len(all) == 0:
		return nil, failure.Advise(failure.Usagef("--url is given, but the policy has no repository index"),
			"add an index with reprosign index add, or leave out --url")
	case name == "" && (len(all) == 1 || shareDirectory && s.mayShare(address)):
		return all, nil
	}
	var choices []string
	for _, r := range all {
		if r.ID == name {
			return []enrol.Repository{r}, nil
		}
		choices = append(choices, "--url "+r.ID+"=URL")
	}
	return nil, failure.Advise(failure.Usagef("--url does not name an index of the policy"),
		"pass one or more of: %s", strings.Join(choices, ", "))
}

// mayShare reports whether an address is meant for both indexes of a suite. If only one index is known to be
// elsewhere, the address may be for the other index, and the customers of the first index must not be sent there.
func (s *site) mayShare(address string) bool {
	areTogether := len(s.Locations) == 2 && s.Locations[0].URL == s.Locations[1].URL
	return areTogether || !slices.ContainsFunc(s.Locations, func(l location) bool { return l.URL != address })
}

// warnOfMissingRPMIndex warns if s has locations, but none for the policy's rpm index. This
// happens if the admins add the index after their first export.
func (s *site) warnOfMissingRPMIndex(all []enrol.Repository, warn func(string, ...any)) {
	if len(s.Locations) == 0 || slices.ContainsFunc(s.Locations, func(l location) bool { return l.IsRPM }) {
		return
	}
	if i := slices.IndexFunc(all, func(r enrol.Repository) bool { return r.Format == policy.IndexRPM }); i >= 0 {
		warn("the installation page has no lines for dnf and zypper, because their address is unknown; pass --url %s=URL", all[i].ID)
	}
}

// setLocation adds a location. If the index has a location already, only its URL changes.
func (s *site) setLocation(l location) {
	i := slices.IndexFunc(s.Locations, func(known location) bool { return known.Index == l.Index })
	if i < 0 {
		s.Locations = append(s.Locations, l)
		return
	}
	s.Locations[i].URL = l.URL
}

// sourceOf returns the source after which the suite's downloads are named, or "" if no
// source has tag keys of its own. A later suite copies the tag keys of the first suite, so
// a source that no other location offers to the same clients is preferred.
func (s *site) sourceOf(suite *policy.Suite, isRPM bool) string {
	first := ""
	for _, source := range namedSources(suite) {
		if !offersSource(s.Locations, source, isRPM) {
			return source
		}
		first = cmp.Or(first, source)
	}
	return first
}
