package image

import (
	"encoding/base64"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/go-json-experiment/json"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/credentials"
)

// credential returns the most specific entry of the credentials for an image, or none. It
// never runs the credential helpers that the file may name. Its errors quote no secret.
func (c Client) credential(ref Reference) (auth.Credential, error) {
	if c.Credentials == nil {
		return auth.EmptyCredential, nil
	}
	data, err := c.Credentials()
	if err != nil {
		return auth.EmptyCredential, err
	}
	var file struct {
		Auths map[string]struct {
			Auth          string `json:"auth"`
			IdentityToken string `json:"identitytoken"`
		} `json:"auths"`
	}
	if json.Unmarshal(data, &file) != nil || file.Auths == nil {
		return auth.EmptyCredential, errors.New(`expected JSON with the member "auths", as skopeo login --authfile writes it`)
	}
	var keys []string
	for name := ref.Registry + "/" + ref.Repository; name != "."; name = path.Dir(name) {
		keys = append(keys, name)
	}
	for _, key := range append(keys, "https://"+ref.Registry, credentials.ServerAddressFromRegistry(ref.Registry)) {
		entry, found := file.Auths[key]
		if !found {
			continue
		}
		decoded, err := base64.StdEncoding.DecodeString(entry.Auth)
		user, password, ok := strings.Cut(string(decoded), ":")
		if err != nil || !ok && entry.IdentityToken == "" {
			return auth.EmptyCredential, fmt.Errorf(`entry %s: expected USER:PASSWORD in base64 as "auth"; credential helpers are not supported`, key)
		}
		return auth.Credential{Username: user, Password: password, RefreshToken: entry.IdentityToken}, nil
	}
	return auth.EmptyCredential, nil
}
