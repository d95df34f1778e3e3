package export

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/client/enrol"
	"github.com/reprosign/reprosign/internal/repo/indexformat"
)

// site contains the URLs of the repositories and of the installation page, which tells
// users how to add them. The policy does not have these URLs, so each export stores them in
// its manifest for the next export.
type site struct {
	Web       string     `json:"web,omitzero"` // where web/ is served; empty means at the first location
	Locations []location `json:"locations"`
}

// location is where one index is served.
type location struct {
	Index string `json:"index"` // SUITE.INDEX
	URL   string `json:"url"`
	// Source is the source package after which the downloads and the keyring package are
	// named; it may be empty. It is chosen once, because users would get no further keys if
	// a later policy renamed their keyring package.
	Source string `json:"source,omitzero"`
	IsRPM  bool   `json:"rpm,omitzero"`
}

var (
	// plainURL matches HTTP and HTTPS URLs without credentials, query, quotes or spaces,
	// which are safe to put into scripts and into the configuration of package managers.
	plainURL = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^https?://[\w.:\[\]-]{1,260}(/[\w.~%+/-]{0,700})?$`) })
	// plainSource matches the sources after which a package can be named.
	plainSource = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]*$`)
)

// downloads returns the URL of the directory with the installation page and its files.
func (s *site) downloads() string { return s.web() + "/" + installDir }

func (s *site) web() string { return cmp.Or(s.Web, s.Locations[0].URL) }

// isValid reports whether the URLs and sources, which come from a manifest, match
// [plainURL] and [plainSource].
func (s *site) isValid() bool {
	for _, l := range s.Locations {
		if !plainURL().MatchString(l.URL) {
			return false
		}
		if l.Source != "" && !plainSource.MatchString(l.Source) {
			return false
		}
	}
	return s.Web == "" || plainURL().MatchString(s.Web)
}

// apply validates o.URLs and o.WebURL, and stores them in s.
func (s *site) apply(o Options, p *policy.Version, repositories []enrol.Repository) (err error) {
	for _, given := range o.URLs {
		index, address := "", given
		// The form is URL or SUITE.INDEX=URL. An equals sign after a slash belongs to the
		// URL.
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
	if !plainURL().MatchString(address) {
		return "", failure.Advise(failure.Usagef("%s is not a plain web address", flag),
			"write it like https://pkg.example.org/apt, without login, query or spaces")
	}
	return strings.TrimRight(address, "/"), nil
}

// choose returns the repositories that address applies to. name is the ID of an index. It
// may be empty if there is only one index, or if there are two that can share a directory
// and [site.mayShare] agrees.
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

// mayShare reports whether address, given without an index, may be applied to both indexes
// of a suite. It may if both already share one URL, or if no index has a different URL.
// Otherwise the user may mean only one index, and the other must not be moved.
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

// sourceOf returns the source after which the suite's downloads are named. It chooses among
// the sources that have tag keys (the maintainers' keys that must have signed a Git tag),
// and returns "" if there are none. A new suite starts with a copy of the first suite's tag
// keys, so sourceOf prefers a source that no location of the same kind (rpm or not) uses
// yet.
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
