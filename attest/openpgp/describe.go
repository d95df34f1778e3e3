package openpgp

import "slices"

// UserIDs returns the self-signed user ids of the certificates in data, binary or armored,
// sorted within each certificate. It includes revoked user ids, and skips a certificate
// whose primary key cannot be parsed. The holders chose this text, so it may contain any
// byte.
func UserIDs(data []byte) ([]string, error) {
	all, err := readKeyring(data)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, cert := range all {
		primary, err := parseKeyPart(cert.primary)
		if err != nil {
			continue
		}
		first := len(ids)
		for _, id := range cert.userIDs {
			if _, err := newestOnUserID(id, primary); err == nil {
				ids = append(ids, string(id.body))
			}
		}
		slices.Sort(ids[first:])
	}
	return ids, nil
}
