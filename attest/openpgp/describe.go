package openpgp

import (
	"maps"
	"slices"
)

// UserIDs returns the user ids of certificates, binary or armored, sorted within each
// certificate. They are text that the holders chose, and may contain any byte.
func UserIDs(data []byte) ([]string, error) {
	all, err := readKeyring(data)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, e := range all {
		ids = append(ids, slices.Sorted(maps.Keys(e.Identities))...)
	}
	return ids, nil
}
