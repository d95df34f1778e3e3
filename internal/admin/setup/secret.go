package setup

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/reprosign/reprosign/attest/evidence"
	"github.com/reprosign/reprosign/internal/base/config"
	"github.com/reprosign/reprosign/internal/base/failure"
	"github.com/reprosign/reprosign/internal/service/settings"
)

// MaxCISecret is the maximum length of a GitLab CI variable, in characters. A GitHub secret
// can have 48 KB.
const MaxCISecret = 10_000

// ciSecret collects the files that a CI job needs to act as one party. It takes single
// files and never a directory, which may also contain the keys of other parties.
//
// The methods that add a file keep the first error, which [ciSecret.encode] returns. A
// string that they return is the file's name in the secret, for use in the packed settings.
type ciSecret struct {
	agentAdvice string // the next step if a key is in ssh-agent

	files []packedFile
	err   error
}

// packedFile is a file of a CI secret.
type packedFile struct {
	name string
	data []byte
}

func (c *ciSecret) add(name string, data []byte, err error) string {
	c.files = append(c.files, packedFile{name, data})
	if c.err == nil {
		c.err = err
	}
	return name
}

// addKey adds the private key or NATS seed in the file path under name.
func (c *ciSecret) addKey(name, path string) string {
	key, held, err := config.ReadKeyFile(path)
	if held != nil {
		err = failure.Advise(failure.Usagef("%s selects a key in ssh-agent, which cannot be copied", path), "%s", c.agentAdvice)
	}
	return c.add(name, key, err)
}

// addAuthority adds the CA certificates for the bus from the file path. If path is empty,
// it adds nothing and returns "".
func (c *ciSecret) addAuthority(path string) string {
	if path == "" {
		return ""
	}
	certificates, err := config.ReadAuthority(path)
	return c.add("bus.pem", certificates, err)
}

// addTrust adds trust without its earlier policies, so that the secret does not grow with each change
// of the policy. A party that has just joined does not have them either.
func (c *ciSecret) addTrust(trust evidence.Trust) string {
	trust.History = nil
	data, err := trust.Encode()
	return c.add(policyFile, append(data, '\n'), err)
}

// addSettings adds the file that [settings.Encode] writes for s and keep.
func (c *ciSecret) addSettings(name string, s any, keep ...string) {
	text, err := settings.Encode(s, keep...)
	c.add(name, text, err)
}

// encode returns the files as one line: a tar archive, compressed with gzip and encoded in base64.
func (c *ciSecret) encode() (string, error) {
	if c.err != nil {
		return "", c.err
	}
	archive, err := packFiles(c.files)
	if err != nil {
		return "", fmt.Errorf("packing the secret: %w", err)
	}
	return base64.StdEncoding.EncodeToString(archive), nil
}

// packFiles returns a compressed tar archive whose files only their owner can read.
func packFiles(files []packedFile) ([]byte, error) {
	var packed bytes.Buffer
	compressor := gzip.NewWriter(&packed)
	archive := tar.NewWriter(compressor)
	for _, f := range files {
		header := &tar.Header{Name: f.name, Mode: 0o600, Size: int64(len(f.data)), ModTime: time.Now().Truncate(time.Second)}
		if err := archive.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := archive.Write(f.data); err != nil {
			return nil, err
		}
	}
	if err := archive.Close(); err != nil {
		return nil, err
	}
	if err := compressor.Close(); err != nil {
		return nil, err
	}
	return packed.Bytes(), nil
}
