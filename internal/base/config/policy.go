package config

import (
	"bytes"
	"fmt"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/attest/policy"
	"github.com/reprosign/reprosign/internal/base/userfile"
)

// LoadPolicy reads the policy that a process trusts from the start, the pinned policy. It is the newest of
// the chain. The file is a signed policy, or a trust file, which may have the policies before it. A process
// uses the witnesses of its policies, and ignores the witnesses in a trust file.
func LoadPolicy(path string) (*policy.Chain, error) {
	data, err := userfile.ReadText(path, evidence.MaxTrust+userfile.MaxSpaces)
	if err != nil {
		return nil, fmt.Errorf("reading the pinned policy: %w", err)
	}
	// A draft is not parsed, so that the signer runs no YAML parser.
	if !bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) && bytes.Contains(data, []byte("admins:")) {
		return nil, fmt.Errorf("pinned policy %s: it is not signed; the admins sign it with reprosign policy sign", path)
	}
	if data, err = userfile.CanonicalJSON(data); err != nil {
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
