package dashboard

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/reprosign/reprosign/attest"
)

const (
	// maxFilter bounds the value of each query parameter, in bytes. Valid names of packages
	// and suites are shorter.
	maxFilter = 256
	// maxLimit limits the items in one response.
	maxLimit = 200
	// maxNamed is how many unknown parameters an error message lists at most.
	maxNamed = 5
)

// parameters maps the query parameters that a route accepts to their descriptions for the
// OpenAPI document.
type parameters map[string]string

// and returns the union of known and more.
func (known parameters) and(more parameters) parameters {
	all := maps.Clone(known)
	maps.Copy(all, more)
	return all
}

// query holds the query parameters of a request, each with one value that is trimmed of
// white space.
type query map[string]string

// read validates and returns the query parameters of r. On a route of kindJSON an unknown
// parameter is an error, so that a program does not mistake an unfiltered response for a
// filtered one. Other routes ignore unknown parameters, because other sites often add some
// to links.
func (known parameters) read(r *http.Request) (query, error) {
	q := query{}
	var unknown []string
	for name, values := range r.URL.Query() {
		if len(values) > 1 || len(values[0]) > maxFilter || strings.ContainsRune(values[0], 0) {
			return nil, badRequest("Pass each filter only once, with at most %d bytes.", maxFilter)
		}
		if _, ok := known[name]; ok {
			q[name] = strings.TrimSpace(values[0])
		} else {
			unknown = append(unknown, fmt.Sprintf("%.40q", name))
		}
	}
	if len(unknown) > 0 && kindOf(r.URL.Path) == kindJSON {
		slices.Sort(unknown)
		return nil, badRequest("Unknown parameter %s. Valid parameters: %s.",
			strings.Join(unknown[:min(len(unknown), maxNamed)], ", "), strings.Join(slices.Sorted(maps.Keys(known)), ", "))
	}
	return q, nil
}

// encode returns q as a query string that begins with "?". It omits empty values.
func (q query) encode() string {
	values := url.Values{}
	for name, value := range q {
		if value != "" {
			values.Set(name, value)
		}
	}
	return "?" + values.Encode()
}

// with returns a copy of q in which name has value.
func (q query) with(name, value string) query {
	changed := maps.Clone(q)
	if changed == nil {
		changed = query{}
	}
	changed[name] = value
	return changed
}

// lower returns a copy of q with the values of the named parameters in lower case, and
// whether that changed any.
func (q query) lower(names ...string) (lowered query, changed bool) {
	lowered = maps.Clone(q)
	for _, name := range names {
		if low := strings.ToLower(q[name]); low != q[name] {
			lowered[name], changed = low, true
		}
	}
	return lowered, changed
}

// flag reads a parameter that is true or false.
func (q query) flag(name string) (bool, error) {
	switch strings.ToLower(q[name]) {
	case "true", "1", "yes":
		return true, nil
	case "", "false", "0", "no":
		return false, nil
	}
	return false, badRequest("The parameter %s must be true or false.", name)
}

// limit returns the parameter "limit", or pageSize if it is absent.
func (q query) limit() (int, error) {
	if q["limit"] == "" {
		return pageSize, nil
	}
	n, err := strconv.Atoi(q["limit"])
	if err != nil || n < 1 || n > maxLimit {
		return 0, badRequest("The parameter limit must be a whole number from 1 to %d.", maxLimit)
	}
	return n, nil
}

// parseTime parses the named parameter as an RFC 3339 time or as a date (UTC). For a date
// it returns the start of that day or, if endOfDay is true, of the next day. An absent
// parameter gives 0.
func (q query) parseTime(name string, endOfDay bool) (attest.Time, error) {
	if q[name] == "" {
		return 0, nil
	}
	parsed, err := time.Parse(time.DateOnly, q[name])
	if endOfDay {
		parsed = parsed.AddDate(0, 0, 1)
	}
	if err != nil {
		// An unescaped + in the zone offset arrives as a space.
		parsed, err = time.Parse(time.RFC3339, strings.ToUpper(strings.ReplaceAll(q[name], " ", "+")))
	}
	at := attest.At(parsed)
	// MarshalText fails for a time outside the range that attest.Time supports.
	if _, rangeErr := at.MarshalText(); err != nil || rangeErr != nil || at.IsZero() {
		return 0, badRequest("The parameter %s must be a day such as 2027-03-01, or a time such as 2027-03-01T12:00:00Z.", name)
	}
	return at, nil
}
