package config

import (
	"bytes"
	"fmt"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// LoadPolicy reads the pinned policy, which a process trusts from the start. The pinned policy is the
// newest policy of the returned chain. The file is a signed policy, or a trust file, which may also have
// earlier policies. A process uses the witnesses of its policies, and ignores the witnesses in a trust file.
func LoadPolicy(path string) (*policy.Chain, error) {
	data, err := userfile.ReadText(path, evidence.MaxTrust+userfile.MaxSpaces)
	if err != nil {
		return nil, fmt.Errorf("reading the pinned policy: %w", err)
	}
	if looksLikeDraft(data) {
		return nil, fmt.Errorf("pinned policy %s: it is not signed; the admins sign it with reprosign policy sign", path)
	}
	data, err = userfile.CanonicalJSON(data)
	if err != nil {
		return nil, fmt.Errorf("pinned policy %s: %w", path, err)
	}
	trust, err := evidence.ParseTrust(data)
	if err != nil {
		return nil, fmt.Errorf("pinned policy %s: %w", path, err)
	}
	chain, err := trust.Chain()
	if err != nil {
		return nil, fmt.Errorf("pinned policy %s: %w", path, err)
	}
	return chain, nil
}

// looksLikeDraft reports whether a file seems to be an unsigned policy in YAML. It does not parse the
// file, so that the signer runs no YAML parser.
func looksLikeDraft(data []byte) bool {
	isJSON := bytes.HasPrefix(bytes.TrimSpace(data), []byte("{"))
	return !isJSON && bytes.Contains(data, []byte("admins:"))
}
