package rebuilderd

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
)

// Records on one page of a list.
const (
	defaultRecords = 1000
	maxRecords     = 10000
)

// numbered is embedded in each record to give it an ID. rebuilderd's clients store IDs in
// 32 bits.
type numbered struct {
	ID int32 `json:"id"`
}

func (n numbered) number() int32 { return n.ID }

type record interface{ number() int32 }

// resultPage is one page of a list.
type resultPage[T record] struct {
	Total   int `json:"total"` // records on all pages
	Records []T `json:"records"`
}

// recordFilters are the JSON members by which a list can be filtered.
var recordFilters = []string{"distribution", "release", "component", "architecture", "name", "version", "source_name", "status"}

// column returns a function that reads the field of T whose JSON tag is exactly name, as
// text. Numbers are padded with zeros, so that they sort correctly. column returns false if
// T has no such field; it does not search embedded structs.
func column[T record](name string) (func(*T) string, bool) {
	recordType := reflect.TypeFor[T]()
	for i := range recordType.NumField() {
		if recordType.Field(i).Tag.Get("json") != name {
			continue
		}
		return func(r *T) string {
			v := reflect.ValueOf(r).Elem().Field(i)
			if v.Kind() == reflect.Pointer {
				if v.IsNil() {
					return ""
				}
				v = v.Elem()
			}
			switch {
			case v.Kind() == reflect.String: // a fast path for the most common kind
				return v.String()
			case v.CanInt():
				return fmt.Sprintf("%010d", v.Int())
			}
			return fmt.Sprint(v)
		}, true
	}
	return nil, false
}

// filter returns the records that match all of the recordFilters in q. It ignores a filter
// that T has no field for.
func filter[T record](all []T, q url.Values) []T {
	for _, name := range recordFilters {
		value, ok := column[T](name)
		if !ok || !q.Has(name) {
			continue
		}
		var matching []T
		for i := range all {
			if value(&all[i]) == q.Get(name) {
				matching = append(matching, all[i])
			}
		}
		all = matching
	}
	return all
}

// sorted returns the records ordered by value and then by ID. It does not modify all, but
// may return it.
func sorted[T record](all []T, value func(*T) string) []T {
	type place struct {
		value string
		id    int32
		at    int
	}
	places := make([]place, len(all))
	for i := range all {
		places[i] = place{value(&all[i]), all[i].number(), i}
	}
	order := func(a, b place) int {
		if c := cmp.Compare(a.value, b.value); c != 0 {
			return c
		}
		return cmp.Compare(a.id, b.id)
	}
	if slices.IsSortedFunc(places, order) {
		return all
	}
	slices.SortFunc(places, order)
	out := make([]T, len(all))
	for i, p := range places {
		out[i] = all[p.at]
	}
	return out
}

// pageOf filters and sorts all as q says, and returns the requested page. The parameters
// "after" and "before" name a record by its ID. They refer to the ascending order, even if
// the direction is descending.
func pageOf[T record](all []T, q url.Values) (resultPage[T], error) {
	all = filter(all, q)
	page := resultPage[T]{Total: len(all), Records: []T{}}
	limit, err := numberOf(q, "limit", defaultRecords)
	if err != nil {
		return page, err
	}
	if limit < 1 || limit > maxRecords {
		return page, badRequest("The limit must be from 1 to %d.", maxRecords)
	}
	descending := q.Get("direction") == "Descending"
	if d := q.Get("direction"); d != "" && d != "Ascending" && !descending {
		return page, badRequest("The direction must be Ascending or Descending.")
	}
	sort := q.Get("sort")
	// By default all records have the same value, so they are sorted by ID alone.
	value := func(*T) string { return "" }
	if sort != "" && sort != "id" {
		var ok bool
		value, ok = column[T](sort)
		if !ok {
			return page, badRequest("These records have no member %q to sort by.", sort)
		}
	}
	all = sorted(all, value)
	// Cut the list at each bound. i becomes the index of the first record to keep for
	// "after", and of the first record to drop for "before".
	for _, bound := range []string{"after", "before"} {
		if !q.Has(bound) {
			continue
		}
		id, err := numberOf(q, bound, 0)
		if err != nil {
			return page, err
		}
		i := slices.IndexFunc(all, func(r T) bool { return r.number() == id })
		switch {
		// The record is gone, but in a list that is sorted by ID, its place is still known.
		case i < 0 && (sort == "" || sort == "id"):
			i, _ = slices.BinarySearchFunc(all, id, func(r T, id int32) int { return cmp.Compare(r.number(), id) })
		case i < 0:
			// An empty page would look like the end of the list.
			return page, badRequest("No record has the id %d any more: the list has changed. Begin again with the first page.", id)
		case bound == "after":
			i++
		}
		if bound == "after" {
			all = all[i:]
		} else {
			all = all[:i]
		}
	}
	if descending {
		all = slices.Clone(all)
		slices.Reverse(all)
	}
	page.Records = append(page.Records, all[:min(int(limit), len(all))]...)
	return page, nil
}

// numberOf returns the query parameter name as a number, or fallback if it is absent.
func numberOf(q url.Values, name string, fallback int32) (int32, error) {
	if !q.Has(name) {
		return fallback, nil
	}
	const decimal, bits = 10, 32
	n, err := strconv.ParseInt(q.Get(name), decimal, bits)
	if err != nil {
		return 0, badRequest("The parameter %s must be a 32-bit number.", name)
	}
	return int32(n), nil
}

// numberIn returns the path parameter name as a number, or [ErrNotFound] if it is not a
// 32-bit number.
func numberIn(r *http.Request, name string) (int32, error) {
	const decimal, bits = 10, 32
	n, err := strconv.ParseInt(r.PathValue(name), decimal, bits)
	if err != nil {
		return 0, ErrNotFound
	}
	return int32(n), nil
}
